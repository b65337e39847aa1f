/**
 * One account's broker, from its recovery to its first failure. It runs the requests of all nodes and its own timers as
 * tasks, one after the other.
 */
import { sleep } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import type { AccountStatus, AccountTap } from "../../ports/mqtt.ts";
import type { BridgeStatus } from "../../ports/mqtt_bridges.ts";
import { StoreFailed } from "../../ports/store.ts";
import { Pauses, SLICE_TIME, yieldToInput } from "../../ports/time_slices.ts";
import { type ConnectionRequest, type MqttMessage, Reason } from "../../protocol/mqtt/mod.ts";
import type { SessionView } from "../../protocol/monitoring/mqtt_views.ts";
import { type Awaitable, isLater, type Millis } from "../../protocol/units.ts";
import { Accepted } from "./accepted.ts";
import type { AccountParts } from "./account_parts.ts";
import { awaitEarlierCommits, openStream } from "./broker_stream.ts";
import { loadBridges } from "./bridge_loader.ts";
import type { Bridges } from "./bridges/mod.ts";
import { Captures } from "./captures.ts";
import type { AccountDependencies } from "./dependencies.ts";
import { fullQueuesOf } from "./full_queues.ts";
import { type Run, viewOf } from "./inspection.ts";
import { NatsPublishes } from "./nats_publishes.ts";
import { Publications } from "./publications.ts";
import { Reassignment } from "./reassignment.ts";
import { recover, type Recovered } from "./recovery.ts";
import { isMergeDue, mergeRestored } from "./restored_state.ts";
import { Retained } from "./retained.ts";
import { Rights } from "./rights.ts";
import { FleetReader } from "./fleet_reader.ts";
import type { Fleet } from "../../ports/mqtt_fleet.ts";
import { Router } from "./router.ts";
import type { Peer, Session, Will } from "./session.ts";
import { SessionLog, STEPS_PER_CHECK } from "./session_log.ts";
import { Sessions } from "./sessions.ts";
import { Statistics } from "./statistics.ts";
import { restrict, subscribe, unsubscribe } from "./subscribing.ts";
import { Subscriptions } from "./subscriptions.ts";
import { resumeWill } from "./wills.ts";
import type { StateMemory } from "../../protocol/memory_budget.ts";
import { required } from "../../protocol/assert.ts";
import { adoptRetained, isAdoptionDue } from "./adoption.ts";
import { countAccount, usedShareOf, waitForReaders } from "./account_memory.ts";
import { overtake } from "./subscription_records.ts";
import { QueueExpiry } from "./queue_expiry.ts";
import { TopicOrder } from "./topic_order.ts";
import type { SessionRecord } from "./records.ts";

/** After a commit that found the disk full, requests that need space are refused for this time. */
const FULL_TIME: Millis = 3_000;

const SETTLE_INTERVAL: Millis = 5;

const ACKS: ReadonlySet<ConnectionRequest["kind"]> = new Set(["received", "completed", "drained"]);

/** How an account's broker begins. */
export interface Beginning {
  /** Resolves when the streams can be read. */
  readonly ready: Promise<void>;
  readonly delay: Millis;
  /** Whether another broker has served the account in this term. A leader has applied the entries of earlier terms. */
  readonly hasPredecessor: boolean;
  /** Whether its predecessor has found the disk full. */
  readonly wasFull: boolean;
  /** Its predecessor's {@link AccountBroker.unwritten}. */
  readonly inherited: readonly SessionRecord[];
  readonly failed: (error: unknown) => void;
}

interface Handlers {
  readonly parts: AccountParts;
  readonly sessions: Sessions;
  readonly publications: Publications;
  readonly reassignment: Reassignment;
  readonly statistics: Statistics;
}

export class AccountBroker {
  readonly natsPublishes: NatsPublishes;
  /** Each rejects one call of {@link run}. */
  readonly #aborts = new Set<(error: unknown) => void>();
  readonly #deps: AccountDependencies;
  readonly #failed: Beginning["failed"];
  readonly #inherited: Beginning["inherited"];
  readonly #endLoad: () => void;
  #tasks: (() => Awaitable<void>)[] = [];
  #isRunning = false;
  #isClosed = false;
  #isRecovered = false;
  /** Whether some of the tasks that have waited for the recovery have yet to run. */
  #hasBacklog = true;
  /** The connections whose requests wait for a SUBSCRIBE. */
  #subscribing = 0;
  #tap: AccountTap | undefined;
  #handlers: Handlers | undefined;
  #dueWills: Will[] = [];
  /** Set once the account has had a bridge. */
  #bridges: Bridges | undefined;
  /** The configuration that {@link #configureBridges} has got, or is about to. */
  #bridgeSettings: object | undefined;
  #fleet: FleetReader | undefined;

  constructor(deps: AccountDependencies, beginning: Beginning) {
    this.#deps = deps;
    this.natsPublishes = new NatsPublishes(
      (task) => this.#schedule(() => task(this.#ready.parts)),
      deps.memory.budget.buffers.mqttPublishes,
    );
    // An account that has failed may never be recovered, so no connection waits for it.
    this.#endLoad = beginning.hasPredecessor ? () => deps.memory.invalidate() : deps.memory.beginLoad();
    this.#inherited = beginning.inherited;
    this.#failed = (error) => this.#isClosed || beginning.failed(error);
    this.#schedule(() => this.#recover(beginning));
  }

  get isRecovered(): boolean {
    return this.#isRecovered;
  }

  /** See {@link Sessions.unwritten}. */
  get unwritten(): readonly SessionRecord[] {
    return this.#isRecovered ? this.#ready.sessions.unwritten : this.#inherited;
  }

  /** See {@link countAccount}. */
  countMemory(sums: StateMemory): number {
    const handlers = this.#handlers;
    return handlers === undefined ? 0 : countAccount(handlers.parts, handlers.sessions.all.values(), sums);
  }

  get status(): AccountStatus {
    const sessions = [...this.#handlers?.sessions.all.values() ?? []];
    return {
      account: this.#deps.account,
      sessions: sessions.length,
      connected: sessions.filter(({ peer }) => peer !== undefined).length,
      subscriptions: this.#handlers?.parts.subscriptions.count ?? 0,
      queuedMessages: sessions.reduce((sum, { queue }) => sum + queue.count, 0),
      retainedMessages: this.#handlers?.parts.retained.count ?? 0,
      usedShare: this.#handlers === undefined ? 0 : usedShareOf(this.#handlers.parts),
      fullQueues: fullQueuesOf(sessions, this.#deps.host.limits),
    };
  }

  get bridges(): readonly BridgeStatus[] {
    return this.#bridges?.statuses ?? [];
  }

  get fleet(): Fleet | undefined {
    return this.#fleet?.fleet;
  }

  get sessions(): SessionView[] {
    return [...this.#handlers?.sessions.all.values() ?? []].map((session) => viewOf(this.#deps.account, session));
  }

  readonly run: Run = (task) =>
    new Promise((resolve, reject) => {
      this.#aborts.add(reject);
      this.#schedule(async () => {
        const { parts, sessions } = this.#ready;
        try {
          const result = await task(parts, sessions);
          parts.log.afterQuorum(() => (this.#aborts.delete(reject), resolve(result)));
        } catch (error) {
          if (!(error instanceof StoreFailed)) throw error;
          this.#aborts.delete(reject);
          reject(error);
        }
      });
    });

  /** Resolves when the requests so far are finished and committed, also the deferred writes, or the broker has ended. */
  async settle(mayGoOn: () => boolean): Promise<void> {
    const commit = ({ log, captures }: AccountParts) => {
      log.commitRemovals();
      return this.#subscribing === 0 && captures.isIdle;
    };
    try {
      while (!this.#isClosed && mayGoOn()) {
        // A message with QoS 0 begins to wait for its queue only after the commit.
        if (await this.run(commit) && this.#ready.parts.order.waitingBytes === 0) return;
        await sleep(this.#deps.clock, SETTLE_INTERVAL);
      }
    } catch (error) {
      if (!(error instanceof NotCommitted)) throw error;
    }
  }

  receive(peer: Peer, request: ConnectionRequest): void {
    this.#followReload();
    this.#schedule(() => this.#handleOrHold(peer, request));
  }

  /** The link to the peer's node has ended. */
  detach(peer: Peer): void {
    peer.isGone = true;
    this.#schedule(() => peer.session && this.#ready.sessions.detach(peer.session));
  }

  closeUnattached(node: string): void {
    this.#schedule(() => this.#ready.sessions.closeUnattached(node));
  }

  /** Called about once a second. */
  maintain(): void {
    const parts = this.#handlers?.parts;
    parts?.log.check();
    this.#followReload();
    if (!this.#isClosed) this.#bridges?.maintain();
    if (this.#isRecovered) this.#handlers?.reassignment.maintain();
    if (this.#isRecovered) {
      parts?.accepted.maintain();
      this.#handlers?.sessions.ended.resume();
      if (parts?.expiry.isDue) this.#schedule(() => parts.expiry.run(this.#ready.sessions.all));
      this.#handlers?.statistics.maintain();
      if (parts !== undefined && !this.#isClosed) this.#fleet = FleetReader.maintained(this.#fleet, parts);
    }
    if (parts !== undefined && isAdoptionDue(parts)) this.#schedule(() => adoptRetained(parts));
    if (parts !== undefined && isMergeDue(parts)) {
      this.#schedule(() => mergeRestored(parts, this.#ready.sessions).then(() => this.#configureBridges()));
    }
    if (this.#dueWills.length > 0) this.#schedule(() => this.#resumeWills());
  }

  close(): void {
    this.#isClosed = true;
    this.#tasks = [];
    this.natsPublishes.close();
    this.#endLoad();
    for (const abort of this.#aborts) abort(new NotCommitted("busy", "the MQTT broker restarts"));
    this.#tap?.close();
    this.#bridges?.close();
    this.#fleet?.close();
    this.#handlers?.parts.log.close();
    this.#handlers?.parts.captures.close();
    this.#handlers?.parts.subscriptions.close();
    this.#handlers?.sessions.stop();
  }

  get #ready(): Handlers {
    return required(this.#handlers, "the recovered state of the MQTT broker");
  }

  async #recover({ ready, delay, hasPredecessor, wasFull }: Beginning): Promise<void> {
    const deps = this.#deps;
    await ready;
    if (delay > 0) await sleep(deps.clock, delay);
    if (this.#isClosed) return;
    const earlier = awaitEarlierCommits(deps);
    // An entry of a predecessor may still be in flight, and the stream must not be read before it is applied.
    if (hasPredecessor) await earlier;
    const [recovered] = await Promise.all([this.#read(), earlier]);
    if (recovered === undefined || this.#isClosed) return;
    const { parts, sessions } = this.#ready;
    if (wasFull) parts.log.refuseUntil(deps.clock.now() + FULL_TIME);
    for (const session of recovered.sessions) sessions.recovered(session);
    this.#dueWills = [...recovered.dueWills];
    await adoptRetained(parts);
    await this.#configureBridges();
    await this.#resumeWills();
    this.#isRecovered = true;
    this.#endLoad();
    this.#schedule(() => void (this.#hasBacklog = false));
  }

  /** Builds the handlers from the stream. Returns `undefined` if the broker is closed before that. */
  async #read(): Promise<Recovered | undefined> {
    const deps = this.#deps;
    const channel = this.#isClosed ? undefined : await openStream(deps);
    if (channel === undefined || this.#isClosed) return undefined;
    const tap = this.#tap = deps.host.tap(deps.account, (message, isReply) => this.#fromNats(message, isReply));
    const log = new SessionLog(deps, channel, this.#failed);
    const retained = new Retained(log);
    const rights = new Rights(deps.host, deps.account);
    const order = new TopicOrder(log.next - 1, deps.host.accountMemory / 2);
    const shared = { ...deps, order, expiry: new QueueExpiry(log, deps.clock) };
    const parts: AccountParts = {
      ...{ ...shared, log, retained, schedule: this.#schedule, failed: this.#failed },
      subscriptions: new Subscriptions(tap, rights, deps.memory.budget.evictable),
      rights,
      router: new Router(shared, tap, log, retained, (session, subject) => overtake(parts, session, subject)),
      captures: new Captures(deps, tap, log, this.#schedule),
      accepted: new Accepted(log, deps.clock),
    };
    const sessions = new Sessions(parts, this.#inherited);
    this.#handlers = {
      parts,
      sessions,
      publications: new Publications(parts),
      reassignment: new Reassignment(parts, sessions),
      statistics: new Statistics(parts, sessions.all),
    };
    const recovered = await recover(parts);
    await parts.accepted.recover();
    return recovered;
  }

  #followReload(): void {
    if (!this.#isRecovered || this.#bridgeSettings === this.#deps.host.bridges) return;
    this.#bridgeSettings = this.#deps.host.bridges;
    this.#schedule(() => this.#configureBridges());
  }

  async #configureBridges(): Promise<void> {
    const { parts, parts: { host, account }, sessions } = this.#ready;
    this.#bridgeSettings = host.bridges;
    const isNeeded = host.bridges.some((each) => each.account === account) ||
      sessions.all.values().some(({ record }) => record.bridge !== undefined);
    if (!isNeeded) return;
    const { Bridges } = await loadBridges();
    if (this.#isClosed) return;
    this.#bridges ??= new Bridges({ parts, sessions, receive: (peer, request) => this.receive(peer, request) });
    this.#bridges.configure();
  }

  async #resumeWills(): Promise<void> {
    const { parts } = this.#ready;
    if (parts.log.isWritable) { for (const will of this.#dueWills.splice(0)) await resumeWill(parts, will); }
  }

  /** A message of a NATS client has QoS 0, and waits for no commit. */
  #fromNats(message: MqttMessage, isServerReply: boolean): boolean {
    const { router, subscriptions } = this.#ready.parts;
    const matched = subscriptions.recipientsOf(message, undefined);
    const recipients = isServerReply
      ? matched.filter(({ session }) => session.peer?.takeResponse(message.subject))
      : matched;
    router.cast(message, recipients);
    if (!isServerReply) this.natsPublishes.forward(message, recipients);
    return recipients.length > 0;
  }

  /** A SUBSCRIBE can take long. Only its own connection waits for it, and still acknowledges deliveries. */
  #handleOrHold(peer: Peer, request: ConnectionRequest): Awaitable<void> {
    const { kind } = request;
    const mayPass = peer.held === undefined ? kind !== "subscribe" : ACKS.has(kind);
    if (mayPass) return this.#handle(peer, request);
    if (kind === "close") peer.isGone = true;
    // A takeover may end the connection before its DISCONNECT has its turn.
    if (kind === "close" && !request.keepsWill && peer.session) this.#ready.sessions.revokeWill(peer.session);
    if (peer.held !== undefined) return void peer.held.push(request);
    this.#subscribing++;
    return this.#takeTurn(this.#handleHeld(peer, peer.held = [request]));
  }

  async #takeTurn(turns: AsyncIterator<void>): Promise<void> {
    if ((await turns.next()).done !== true) this.#schedule(() => this.#takeTurn(turns));
  }

  /** Yields where other tasks may run. */
  async *#handleHeld(peer: Peer, held: ConnectionRequest[]): AsyncIterableIterator<void> {
    const { parts, statistics } = this.#ready;
    while (held.length > 0) {
      let pauses = new Pauses(parts.clock);
      for (const request of held.splice(0)) {
        if (request.kind !== "subscribe") await this.#handle(peer, request);
        else if (peer.session !== undefined) yield* subscribe(parts, statistics, peer, peer.session, request);
        if (!pauses.isDue && !this.#isClosed) continue;
        yield;
        pauses = new Pauses(parts.clock);
      }
    }
    peer.held = undefined;
    this.#subscribing--;
  }

  #handle(peer: Peer, request: ConnectionRequest): Awaitable<void> {
    const { sessions, parts: { log } } = this.#ready;
    if (request.kind === "connect") return sessions.connect(peer, request);
    if (request.kind === "attach") return sessions.attach(peer, request);
    const { session } = peer;
    if (request.kind !== "close") return session && this.#handleInSession(peer, session, request);
    peer.isGone = true;
    if (session !== undefined) sessions.close(session, request.keepsWill, request.expiry);
    log.afterQuorum(() => peer.reply(request.number, [Reason.success]), session);
  }

  #handleInSession(peer: Peer, session: Session, request: ConnectionRequest): Awaitable<void> {
    const { publications, sessions, parts } = this.#ready;
    if (request.kind === "cast" || request.kind === "publish") {
      parts.traffic.received++;
      parts.traffic.receivedBytes += request.message.payload.length;
    }
    switch (request.kind) {
      case "cast":
        return publications.cast(session, request.message);
      case "publish":
        return publications.publish({
          peer,
          session,
          number: request.number,
          id: request.id,
          message: request.message,
          isRepeated: request.isRepeated,
          isDuplicate: request.isDuplicate,
        });
      case "release":
        return publications.release(peer, session, request.number, request.id);
      case "received":
        return session.queue.received(request.sequence);
      case "completed":
        if (request.isDeclined === true) return this.#ready.reassignment.declined(session, request.sequence);
        return session.queue.completed(request.sequence);
      case "drained":
        return peer.feed?.confirmed();
      case "unsubscribe":
        return unsubscribe(parts, peer, session, request);
      case "restrict":
        restrict(parts, session, request.groups);
        return parts.log.after(() => peer.reply(request.number, [Reason.success]));
      case "revoke will":
        sessions.revokeWill(session);
        return parts.log.after(() => peer.reply(request.number, [Reason.success]));
      case "barrier":
        return publications.barrier(peer, request.number);
    }
  }

  readonly #schedule = (task: () => Awaitable<void>): void => {
    if (this.#isClosed) return;
    this.#tasks.push(task);
    if (this.#isRunning) return;
    this.#isRunning = true;
    // As with a JetStream request, no error in one account ends the process.
    this.#deps.clock.soon(() => this.#run().catch(this.#failed));
  };

  async #run(): Promise<void> {
    const { clock, traffic } = this.#deps;
    let sliceEnd = clock.now() + SLICE_TIME;
    let count = 0;
    while (this.#tasks.length > 0) {
      for (const task of this.#tasks.splice(0)) {
        if (this.#isClosed) return;
        const { sent } = traffic;
        const done = task();
        if (isLater(done)) await done;
        const crowded = waitForReaders(this.#deps, sent);
        if (crowded !== undefined) await crowded;
        const ready = this.#handlers?.parts.log.whenReady();
        if (isLater(ready)) await ready;
        if ((++count % STEPS_PER_CHECK > 0 && !isLater(done)) || clock.now() < sliceEnd) continue;
        const pause = yieldToInput(clock);
        // The backlog shares one commit, or all but its first slice would wait for a second round trip.
        if (this.#hasBacklog) this.#handlers?.parts.log.holdUntil(pause);
        await pause;
        sliceEnd = clock.now() + SLICE_TIME;
      }
    }
    this.#isRunning = false;
    this.#handlers?.parts.log.flush();
  }
}

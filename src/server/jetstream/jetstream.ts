/** One account's JetStream service: API requests, publishes and consumers, which are served while this server leads. */
import { type Journal, NotCommitted } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { BusSubscription, Inbound } from "../../ports/message_bus.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import type { ApiError } from "../../protocol/jetstream/mod.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import type { Publish } from "../../protocol/operations/operations.ts";
import type { Outcome } from "../../protocol/operations/outcomes.ts";
import { StepBudget, type Steps } from "../../protocol/steps.ts";
import type { Awaitable, Nanos } from "../../protocol/units.ts";
import { type Channel, type Consumer, selectionOf, type Stream, type StreamEffect } from "../../streaming/mod.ts";
import type { MessageReader } from "../replica/mod.ts";
import type { TakeLate } from "../failover/mod.ts";
import type { PlainReplies } from "../publish/mod.ts";
import { accountOperations } from "./api/account.ts";
import { Acks } from "./consume/acks.ts";
import { Advisories, type AdvisoryDependencies, type LeadershipEvent } from "./advisories.ts";
import { Api } from "./api/api.ts";
import { ConsumerServices, type ServicesDependencies } from "./consume/consumer_services.ts";
import type { ConsumerDependencies } from "./api/consumer_commits.ts";
import { consumerOperations, removeInactive } from "./api/consumers.ts";
import { announceLeadership } from "./election_advisories.ts";
import { KeyedQueue } from "./keyed_queue.ts";
import { leadershipOperations } from "./api/leadership.ts";
import { MessageExpirer } from "./proposers/message_ttl.ts";
import { messageOperations } from "./api/messages.ts";
import { StreamPublishes } from "./publish/publishes.ts";
import type { PageDependencies } from "./page.ts";
import { type StreamInspector, streamInspector } from "./page_inspector.ts";
import { asBuffered, pullOperations } from "./consume/pulls.ts";
import { FLOW_SUBJECTS } from "./consume/push_receivers.ts";
import { republishStored } from "./publish/republishing.ts";
import { PatternMemory, type PatternMemoryDependencies } from "./limits/pattern_memory.ts";
import { type CapacityDependencies, refusalToGrow } from "./limits/stream_capacity.ts";
import { StreamBackups } from "./backup/stream_backups.ts";
import { StreamLoader } from "./load/stream_loader.ts";
import { Scheduler } from "./proposers/scheduler.ts";
import type { StepDownDependencies } from "../failover/mod.ts";
import { rebuildEmpty, rebuildStreams } from "../recovery/stream_indexes.ts";
import { AckProposer } from "./consume/ack_proposer.ts";
import { Mirrors } from "./mirror/mirrors.ts";
import { keepSummary } from "../recovery/stream_summaries.ts";
import { streamOperations } from "./api/streams.ts";
import type { UncapturedDependencies } from "./publish/uncaptured_publishes.ts";
import type { MemoryAdmission } from "../memory/mod.ts";
import { refusingOffline } from "./limits/offline_streams.ts";
import { sendStatus } from "./statuses.ts";

export interface AccountDependencies
  extends
    Omit<ServicesDependencies, "abandoned" | "resumed" | "pinChanged" | "ackProposer">,
    Pick<AdvisoryDependencies, "systemBus">,
    Omit<CapacityDependencies, "machine">,
    Omit<PatternMemoryDependencies, "machine"> {
  readonly journal: Journal;
  readonly reader: MessageReader;
  readonly memory: MemoryAdmission;
  readonly nuid: Nuid;
  readonly log: Log;
  /** The name of the NATS cluster; empty if it has none. */
  readonly clusterName: string;
  readonly hasTag?: StepDownDependencies["hasTag"];
  /** Called for each request that is refused because too many are in flight. */
  readonly overloaded?: () => void;
  /** The API ignores unknown fields. */
  readonly isLenient?: boolean | undefined;
  /** Returns when this server became leader; `undefined` while it follows. */
  readonly leaderSince?: () => Nanos | undefined;
  readonly systemAccount?: string | undefined;
  /** Returns the account's name; empty if the server has no accounts. */
  readonly accountName?: () => string;
  /** Whether this server is a node of a Raft cluster. */
  readonly clustered: boolean;
  /** Buffers a publish to a stream while another server leads; absent on a standalone server. */
  readonly keep: ((message: Inbound, take: TakeLate) => void) | undefined;
  readonly withdraw?: UncapturedDependencies["withdraw"];
}

/** The reason in the advisory for a pending message that has left its stream. */
const REMOVED_BY_LIMITS = "Unacknowledged message was deleted";
/** The work of resuming a stream or a consumer, in the items of a {@link StepBudget}. */
const RESUME_COST = 4;

export class AccountJetStream {
  /** Loads streams from backups and from the stores of nats-server. */
  readonly loader: StreamLoader;
  readonly #deps: AccountDependencies;
  readonly #advisories: Advisories;
  readonly #services: ConsumerServices;
  readonly #publishes: StreamPublishes;
  readonly #mirrors: Mirrors;
  readonly #acks: Acks;
  readonly #ackProposer: AckProposer;
  readonly #times: MessageExpirer;
  readonly #scheduler: Scheduler;
  readonly #backups: StreamBackups;
  readonly #api: Api;
  readonly #common: ConsumerDependencies & Pick<AccountDependencies, "memory" | "log">;
  readonly #ready = Promise.withResolvers<void>();
  #flow: BusSubscription | undefined;

  constructor(deps: AccountDependencies) {
    this.#deps = deps;
    const advisories = this.#advisories = new Advisories(deps);
    const ackProposer = this.#ackProposer = new AckProposer(deps);
    const services = this.#services = new ConsumerServices({
      ...deps,
      ackProposer,
      abandoned: (consumer) => void this.#remove(consumer),
      resumed: (consumer) => advisories.ownPause(consumer, false),
      pinChanged: (consumer, change) => advisories.pin(consumer, change),
    });
    this.#publishes = new StreamPublishes({ ...deps, advisories });
    this.#acks = new Acks({ ...deps, services, advisories, ackProposer });
    const mirrors = this.#mirrors = new Mirrors({ ...deps, writes: deps.publisher.writes });
    const common = {
      ...deps,
      mirrors,
      mutations: new KeyedQueue(),
      services,
      advisories,
      useOf: (consumer: Consumer) => services.useOf(consumer),
      flushAcks: () => this.#ackProposer.flush(),
      purgeOffline: (channel: string) => this.#purgeOffline(channel),
      whenSubscribed: (channel: string) => this.#publishes.whenSubscribed(channel),
    };
    this.#common = common;
    this.loader = new StreamLoader(common);
    this.#backups = new StreamBackups(common, this.loader);
    this.#times = new MessageExpirer(common);
    this.#scheduler = new Scheduler(common);
    const patterns = new PatternMemory(deps);
    this.#api = new Api(
      {
        ...deps,
        account: deps.machine.state.account,
        flushAcks: common.flushAcks,
      },
      refusingOffline(deps.machine, {
        ...accountOperations(common, () => this.#api),
        ...patterns.guard(streamOperations(common)),
        ...this.#backups.operations,
        ...messageOperations(common),
        ...patterns.guard(consumerOperations(common)),
        ...pullOperations(common),
        ...leadershipOperations(common),
      }, (reply, status) => sendStatus(deps.bus, reply, status)),
    );
  }

  /** Replies to the publishes to this account's streams. */
  get replies(): PlainReplies {
    return this.#publishes;
  }

  /** Returns why the limits of the account or of the server do not admit `size` more bytes. */
  refusalToGrow(stream: Stream, size: number): ApiError | undefined {
    return refusalToGrow(this.#deps, stream, size);
  }

  /** Republishes the messages that the server itself has written to one of this account's streams. */
  republish(channel: Channel, publish: Publish, outcome: Outcome): void {
    republishStored(this.#deps, channel, publish, outcome);
  }

  /** The request counters. */
  get api(): Pick<Api, "total" | "errors" | "received"> {
    return this.#api;
  }

  /** Commits the acks that retention has not seen yet. */
  flushAcks(): Awaitable<void> {
    return this.#ackProposer.flush();
  }

  /** Handles an API request that arrived before this service had subscribed. */
  receive(message: Inbound, prefix: string): void {
    this.#api.receive(message, prefix);
  }

  /** Resolves once this server receives client requests, as leader or as follower. */
  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  /** In a cluster, subscribes to publishes, requests and acks. A follower buffers them. */
  listen(): void {
    this.#publishes.followAll();
    this.#api.listen();
    this.#acks.listen();
    this.#ready.resolve();
  }

  /** Called after a snapshot has replaced the state. */
  restored(): void {
    this.#acks.streamsChanged();
    this.#publishes.followAll();
  }

  /** While `true`, this follower does not buffer publishes to streams; the preferred successor does. */
  skipPublishes(skipsPublishes: boolean): void {
    this.#publishes.skipPublishes(skipsPublishes);
  }

  /** Removes the messages whose TTL has ended, in the streams whose index is complete. */
  expireTtls(isOver: () => boolean): Promise<void> {
    return this.#times.catchUp(isOver);
  }

  /** Does the slow part of {@link lead} in advance. The machine must be leading. */
  *prepareToLead(): Steps {
    yield* this.#publishes.followRemaining();
    yield* this.#acks.replayBuffered();
  }

  /** Called when this server becomes leader. */
  lead(): void {
    if (this.#deps.clustered) this.#services.open();
    void this.#deps.outbound.whileLeading(this.#resumeConsumers());
    this.#acks.open();
    this.#flow ??= this.#deps.bus.subscribe(FLOW_SUBJECTS, (message) => this.#receiveFlowReply(message));
    if (this.#deps.clustered) this.#serve();
    else void this.#rebuildAndServe();
  }

  #serve(): void {
    this.#publishes.open();
    this.#api.open();
    this.#mirrors.lead();
    this.#scheduler.lead();
    void this.#deps.outbound.whileLeading(this.#resumeStreams());
    void this.#deps.outbound.whileLeading(this.announce("leader_elected"));
    void this.#times.watch();
  }

  /** Publishes the event's advisory for each stream and consumer. */
  announce(event: LeadershipEvent): Steps {
    return announceLeadership(this.#common, event);
  }

  /** Clients are served meanwhile: a consumer that a client uses earlier gets its service then. */
  *#resumeConsumers(): Steps {
    const { streams, channels } = this.#deps.machine.state;
    const budget = new StepBudget();
    for (const channel of streams.values()) {
      for (const consumer of channel.consumers.values()) {
        if (channels.get(channel.name) !== channel) break;
        this.#services.changed(consumer);
        if (budget.spend(RESUME_COST)) yield;
      }
    }
  }

  *#resumeStreams(): Steps {
    const budget = new StepBudget();
    for (const channel of this.#deps.machine.state.streams.values()) {
      this.#mirrors.changed(channel.name);
      this.#scheduler.changed(channel.name);
      this.#ackProposer.checkAll(channel);
      if (budget.spend(RESUME_COST)) yield;
    }
    yield* this.#countBacklogs();
  }

  /** A consumer's first request would otherwise count its whole backlog in one step. */
  *#countBacklogs(): Steps {
    const budget = new StepBudget();
    for (const { consumers } of this.#deps.machine.state.streams.values()) {
      for (const consumer of consumers.values()) {
        yield* selectionOf(consumer)?.countInSteps(consumer.group.lastSent) ?? [];
        if (budget.spend()) yield;
      }
    }
  }

  /** Rebuilds the streams' indexes from the store, and then starts to serve publishes and requests. */
  async #rebuildAndServe(): Promise<void> {
    const { outbound, log } = this.#deps;
    this.#api.listen();
    await rebuildStreams(this.#common, (stream, { message }) => {
      const harm = "it may take messages twice, or none, until the server starts again";
      log.error(`Stream "${stream}" cannot be read, so that ${harm}: ${message}`);
    });
    await this.expireTtls(() => !outbound.leading);
    if (outbound.leading) {
      this.#services.open();
      this.#serve();
    }
    this.#ready.resolve();
  }

  async #purgeOffline(channel: string): Promise<number> {
    const count = await rebuildEmpty(this.#common, channel);
    this.onStreams({ kind: "stream changed", channel });
    this.#scheduler.changed(channel);
    return count;
  }

  /** Called when this server stops leading. */
  follow(): void {
    // A standalone server stops leading only when it shuts down.
    if (!this.#deps.clustered) {
      this.#services.shutDown();
      this.#checkpointAckStates(true);
    }
    this.#publishes.yield();
    this.#api.yield(Array.from(this.#services.waitingPulls(), (pull) => asBuffered(...pull)));
    this.#acks.yield();
    this.#flow?.unsubscribe();
    this.#flow = undefined;
    this.#services.close();
    this.#backups.abortAll();
    this.#mirrors.follow();
    this.#scheduler.follow();
    this.#times.follow();
    this.#ackProposer.close();
  }

  /** Must be called before the store is closed. */
  stop(): void {
    this.follow();
    this.#ready.resolve();
    const { machine, recorder, clustered, memory } = this.#deps;
    for (const channel of clustered ? [] : machine.state.streams.values()) {
      keepSummary(channel, recorder.channels.get(channel.name)?.messages, memory);
    }
    this.#publishes.close();
    this.#acks.close();
    this.#api.close();
  }

  /** For `/jsz`. Only the leader knows the waiting pull requests. */
  get pageDeps(): PageDependencies {
    const { outbound } = this.#deps;
    const useOf = (consumer: Consumer) =>
      outbound.leading ? this.#common.useOf(consumer) : { waiting: 0, isBound: undefined };
    return { ...this.#common, useOf };
  }

  get mirrors(): Pick<Mirrors, "startOver"> {
    return this.#mirrors;
  }

  /** For the status page. */
  get inspector(): StreamInspector {
    return streamInspector(this.#common);
  }

  onStreams(effect: StreamEffect): void {
    switch (effect.kind) {
      case "stream changed":
        this.#deps.publisher.streamsChanged();
        this.#mirrors.changed(effect.channel);
        this.#acks.streamsChanged(effect.channel);
        this.#checkRetention(effect.channel);
        return this.#publishes.follow(effect.channel);
      case "schedules changed":
        return this.#scheduler.changed(effect.channel);
      case "consumer changed":
        this.#acks.consumersChanged();
        return this.#services.changed(effect.consumer);
      case "consumer deleted":
        this.#acks.consumersChanged();
        return this.#services.end(effect.consumer);
      case "dispatch":
        return this.#services.dispatch(effect.consumer);
      case "removed undeliverable":
        return this.#services.terminated(effect.consumer);
      case "removed unacknowledged":
        this.#services.terminated(effect.consumer);
        return this.#advisories.message("ended", effect.consumer, { ...effect, reason: REMOVED_BY_LIMITS });
      case "propose ack":
        return this.#ackProposer.add(effect.consumer, effect.sequence, effect.isExhausted);
      case "propose retention":
        return this.#ackProposer.checkAll(effect.channel);
      case "exhausted":
        return this.#advisories.message("exhausted", effect.consumer, effect);
    }
  }

  /**
   * Called about once a second. A standalone server checkpoints the consumers' ack states; a follower without a leader
   * rejects overdue requests.
   */
  maintain(): void {
    const { clustered, outbound, journal } = this.#deps;
    if (!clustered) this.#checkpointAckStates(false);
    void this.loader.deleteAbandoned();
    if (clustered && !outbound.leading) {
      const { leader = "" } = journal.describe?.() ?? {};
      const hasLeader = leader !== "" && leader !== journal.nodeId;
      this.#acks.maintain();
      this.#api.maintain(hasLeader ? journal.knownSince?.(leader) ?? -Infinity : undefined);
    }
  }

  #checkpointAckStates(isFinal: boolean): void {
    const { machine, outbound, clock } = this.#deps;
    machine.checkpointAckStates({ now: clock.now(), wall: clock.wall() }, isFinal);
    outbound.perform(machine.takeEffects());
  }

  /** The consumers of a stream that was just restored have no committed acks yet. */
  #checkRetention(name: string): void {
    const channel = this.#deps.machine.state.channels.get(name);
    if (this.#deps.outbound.leading && channel !== undefined) this.#ackProposer.checkAll(channel);
  }

  /** A reply on `$JS.FC.<stream>.<consumer>.<id>`. The consumer compares the whole subject with its open request. */
  #receiveFlowReply({ buffer, subjectStart, subjectEnd, headersStart, payloadStart }: Inbound): void {
    const subject = new TextDecoder().decode(buffer.subarray(subjectStart, subjectEnd));
    const [, , stream = "", name = ""] = subject.split(".");
    const consumer = this.#deps.machine.state.streams.get(stream)?.consumers.get(name);
    const lastStored = /\r\nNats-Last-Stream: *(\d{1,15})\r\n/.exec(latin1(buffer, headersStart, payloadStart))?.[1];
    if (consumer !== undefined) {
      this.#services.flowReplied(consumer, subject, lastStored ? Number(lastStored) : undefined);
    }
  }

  /** Deletes a consumer that has been inactive for its `inactive_threshold`. */
  async #remove(consumer: Consumer): Promise<void> {
    try {
      await removeInactive(this.#common, consumer);
    } catch (error) {
      // This leader or the next one retries after another threshold.
      if (!(error instanceof NotCommitted)) throw error;
    }
  }
}

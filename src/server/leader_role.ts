/**
 * Starts and stops serving clients when this server gains or loses the leadership. A standalone server always leads.
 */
import type { Clock } from "../ports/clock.ts";
import { isClusterJournal, type Journal } from "../ports/journal.ts";
import type { Log } from "../ports/log.ts";
import type { Steps } from "../protocol/steps.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { isLater } from "../protocol/units.ts";
import type { Machine } from "../streaming/mod.ts";
import { type ClusterLimits, type Failover, repropose } from "./failover/mod.ts";
import {
  type Expiry,
  type Outbound,
  pendingTimes,
  type Recorder,
  type ReplicaListener,
  type TimeOf,
} from "./replica/mod.ts";
import type { JetStream } from "./jetstream/mod.ts";
import type { Deliverer, Router } from "./stan/mod.ts";
import type { Publisher } from "./publish/mod.ts";

export interface LeaderRoleDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly router: Router;
  readonly expiry: Expiry;
  readonly outbound: Outbound;
  readonly clock: Clock;
  readonly log: Log;
  /** With partitioning, the channels that this server owns. */
  readonly partitions: { readonly channels: readonly string[] } | undefined;
  /** In a cluster, receives all requests except pings, whichever server leads. */
  readonly buffers: Failover | undefined;
  /** Set in a cluster. */
  readonly clusterLimits: ClusterLimits | undefined;
  /** Receives admin commands; absent if they are disabled. */
  readonly administration: { open(): void; close(): void } | undefined;
  /** Serves JetStream clients; absent if JetStream is disabled. */
  readonly jetstream:
    | Pick<JetStream, "ready" | "expireTtls" | "prepareToLead" | "lead" | "follow" | "restored" | "skipPublishes">
    | undefined;
  /** Absent without an MQTT port. */
  readonly mqtt: { lead(): void; follow(): void } | undefined;
  readonly info: () => ServerInfo;
  readonly clustered: boolean;
}

export class LeaderRole implements ReplicaListener {
  /** Whether this server has ever served clients as the leader. */
  hasServed = false;
  readonly #deps: LeaderRoleDependencies;

  constructor(deps: LeaderRoleDependencies) {
    this.#deps = deps;
    const { journal, buffers } = deps;
    if (buffers !== undefined && isClusterJournal(journal)) journal.observe(buffers.observer);
  }

  restored(): void {
    this.#deps.publisher.clientsChanged();
    this.#deps.buffers?.replaced();
    this.#deps.jetstream?.restored();
  }

  async lead(ahead: readonly string[], unfinished: boolean): Promise<void> {
    const { machine, outbound, clock, log, router, expiry, publisher, buffers, clustered } = this.#deps;
    if (clustered) log.notice("server became leader, performing leader promotion actions");
    publisher.clientsChanged();
    outbound.activate();
    const { leaderEpoch } = outbound;
    const isOver = () => outbound.leaderEpoch !== leaderEpoch;
    this.#deps.clusterLimits?.propose();
    if (ahead.length > 0) await repropose(ahead, this.#deps, isOver);
    await expiry.catchUp(isOver);
    if (isOver()) return;
    await this.#deps.jetstream?.expireTtls(isOver);
    if (isOver()) return;
    const times = pendingTimes(machine.state, this.#deps.recorder.channels, clock);
    const timeOf = isLater(times) ? await times : times;
    if (isOver()) return;
    const promoted = outbound.whileLeading(this.#promote(timeOf, unfinished));
    if (isLater(promoted)) await promoted;
    if (isOver()) return;
    machine.beginServing(clock.now());
    outbound.perform(machine.takeEffects());
    // NATS receives the ack subscriptions before any delivery, so clients need not wait for its confirmation.
    const replied = buffers?.lead(unfinished);
    this.#deps.administration?.open();
    this.#deps.jetstream?.lead();
    this.#deps.mqtt?.lead();
    await router.open(this.#deps.info(), this.#publishPatterns()).catch(() =>
      log.warn("NATS did not confirm the acknowledgement inboxes and request subjects yet: it will when it is back")
    );
    if (isOver()) return router.close();
    expiry.start();
    if (clustered) log.notice("finished leader promotion actions");
    const announce = () => {
      if (isOver()) return;
      this.hasServed = true;
      log.notice("Streaming Server is ready");
    };
    // A standalone server still rebuilds its streams. The start does not wait for that, so that a signal can end it.
    if (clustered || this.#deps.jetstream === undefined) announce();
    else void this.#deps.jetstream.ready.then(announce);
    buffers?.repeatAcks(replied, isOver);
  }

  /**
   * Rebuilds the leader-only state and performs its effects. Client requests are buffered and no timer fires until the
   * last step, so nothing but `set limits` is applied while the state is incomplete.
   */
  *#promote(timestampOf: TimeOf, unfinished: boolean): Steps {
    const { machine, journal, outbound, clock, jetstream, buffers, clustered } = this.#deps;
    for (const facts of clustered ? machine.statement() : []) yield journal.restate(facts);
    outbound.hold();
    const now = clock.now();
    for (const _ of machine.lead({ now, wall: clock.wall(), timestampOf, unfinished })) {
      yield outbound.perform(machine.takeEffects());
    }
    outbound.perform(machine.takeEffects());
    if (jetstream !== undefined) yield* jetstream.prepareToLead();
    if (buffers !== undefined) yield* buffers.prepareToLead(now);
    yield* outbound.releaseHeld();
  }

  follow(): void {
    const { machine, outbound, log, router, expiry, clustered } = this.#deps;
    const wasLeading = machine.leading;
    if (wasLeading && clustered) log.notice("server lost leadership, performing leader stepdown actions");
    router.close();
    this.#deps.administration?.close();
    this.#deps.mqtt?.follow();
    this.#deps.jetstream?.follow();
    this.#deps.buffers?.follow();
    expiry.stop();
    outbound.deactivate();
    this.#deps.deliverer.forget();
    machine.follow();
    machine.takeEffects();
    if (wasLeading && clustered) log.notice("finished leader stepdown actions");
  }

  setMayLead(mayLead: boolean): void {
    this.#deps.buffers?.setMayLead(mayLead);
  }

  skipPublishes(skipsPublishes: boolean): void {
    this.#deps.buffers?.skipPublishes(skipsPublishes);
    this.#deps.jetstream?.skipPublishes(skipsPublishes);
  }

  /**
   * Returns the channels to subscribe to while leading, or `undefined` if the fail-over buffers are always subscribed.
   */
  #publishPatterns(): readonly string[] | undefined {
    if (this.#deps.buffers !== undefined) return undefined;
    return this.#deps.partitions?.channels ?? [">"];
  }
}

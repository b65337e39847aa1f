/**
 * Performs the machine's larger effects: deliveries, client heartbeats and evictions, and channel deletions.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import type { Effect, Machine, StreamEffect, Subscription } from "../../streaming/mod.ts";
import { type Outbound, PAUSED_DELIVERY_RETRY, type Performers, type Recorder, type Timers } from "../replica/mod.ts";
import type { DeadLetters } from "./dead_letters.ts";
import type { Deliverer } from "./deliverer.ts";
import { IdleChannels } from "./idle_channels.ts";
import type { Sessions } from "./sessions.ts";
import type { Publisher } from "../publish/mod.ts";

export interface EffectPerformerDependencies {
  readonly machine: Machine;
  readonly recorder: Recorder;
  readonly timers: Timers;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly sessions: Sessions;
  readonly deadLetters: DeadLetters;
  readonly outbound: Outbound;
  readonly clock: Clock;
  readonly log: Log;
  /** Absent where JetStream is not served. */
  readonly jetstream: Pick<Performers, "onStreams"> | undefined;
}

export class EffectPerformer implements Performers {
  readonly #deps: EffectPerformerDependencies;
  readonly #idle: IdleChannels;

  constructor(deps: EffectPerformerDependencies) {
    this.#deps = deps;
    this.#idle = new IdleChannels(deps);
  }

  deliver(effect: Extract<Effect, { kind: "deliver" }>): void {
    this.#deps.deliverer.deliver(effect);
  }

  onStreams(effect: StreamEffect): void {
    this.#deps.jetstream?.onStreams(effect);
  }

  more(channel: string): void {
    this.#deps.deliverer.more(channel);
  }

  acknowledged(subscription: Subscription, buffer: Uint8Array, start: number, end: number): void {
    this.#deps.deliverer.acknowledged(subscription, buffer, start, end);
  }

  heartbeat(clientId: string): void {
    void this.#deps.sessions.heartbeat(clientId);
  }

  evictClient(clientId: string): void {
    this.#deps.sessions.evict(clientId);
  }

  deleteChannel({ channel, incarnation, last }: Extract<Effect, { kind: "delete channel" }>): void {
    this.#idle.delete({ kind: "delete channel", channel, incarnation, last });
  }

  deadLetter(effect: Extract<Effect, { kind: "dead letter" }>): void {
    this.#deps.deadLetters.add(effect);
  }

  wake(key: string): void {
    const { machine, outbound, recorder, timers, clock } = this.#deps;
    const [what, channel = ""] = key.split("/");
    if (what === "ack" && !recorder.policy.mayDeliver(channel)) {
      return timers.set(key, clock.now() + PAUSED_DELIVERY_RETRY, () => this.wake(key));
    }
    machine.wake(key, clock.now());
    outbound.perform(machine.takeEffects());
  }

  clientsChanged(): void {
    this.#deps.publisher.clientsChanged();
  }
}

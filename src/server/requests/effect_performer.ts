/**
 * Performs the machine's larger effects: deliveries, client heartbeats and evictions, client records, and channel
 * deletions.
 */
import type { Clock } from "../../ports/clock.ts";
import type { Journal } from "../../ports/journal.ts";
import type { Log } from "../../ports/log.ts";
import { type Store, StoreFailed } from "../../ports/store.ts";
import type { PackedMessages } from "../../protocol/operations.ts";
import { type Awaitable, isLater } from "../../protocol/units.ts";
import type { Effect, Machine, StreamEffect, Subscription } from "../../streaming/mod.ts";
import type { Outbound, Performers } from "../replica/mod.ts";
import type { DeadLetters } from "./dead_letters.ts";
import type { Deliverer } from "./deliverer.ts";
import { IdleChannels } from "./idle_channels.ts";
import type { Publisher } from "./publisher.ts";
import type { Sessions } from "./sessions.ts";

export interface EffectPerformerDependencies {
  readonly machine: Machine;
  readonly store: Store;
  readonly journal: Journal;
  readonly publisher: Publisher;
  readonly deliverer: Deliverer;
  readonly sessions: Sessions;
  readonly deadLetters: DeadLetters;
  readonly outbound: Outbound;
  readonly clock: Clock;
  readonly log: Log;
  /** As {@link Performers.acknowledge}. */
  readonly acknowledge: (messages: PackedMessages) => void;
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

  acknowledge(messages: PackedMessages): void {
    this.#deps.acknowledge(messages);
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
    const { machine, outbound, clock } = this.#deps;
    machine.wake(key, clock.now());
    outbound.perform(machine.takeEffects());
  }

  storeClient({ client }: Extract<Effect, { kind: "store client" }>): void {
    this.#deps.publisher.clientsChanged();
    const { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut } = client;
    const record = { id, heartbeatInbox, connId, protocol, pingInterval, pingMaxOut };
    this.#inStore(() => this.#deps.store.addClient(record), `store client "${id}"`);
  }

  forgetClient(clientId: string): void {
    this.#deps.publisher.clientsChanged();
    this.#inStore(() => this.#deps.store.deleteClient(clientId), `delete client "${clientId}"`);
  }

  /** A failure to write a client's record is logged, and the client is still served. */
  #inStore(write: () => Awaitable<void>, what: string): void {
    const failed = (error: unknown) => {
      if (!(error instanceof StoreFailed)) throw error;
      this.#deps.log.error(`Unable to ${what}: ${error.message}`);
    };
    try {
      const done = write();
      if (isLater(done)) done.catch(failed);
    } catch (error) {
      failed(error);
    }
  }
}

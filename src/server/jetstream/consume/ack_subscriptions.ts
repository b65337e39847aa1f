/**
 * The subscriptions on which acks arrive. A server without a domain has one for all. A server with a domain has one per
 * stream, so that leaf connections do not carry the acks of every other domain to it.
 */
import type { BusSubscription, Handler, MessageBus } from "../../../ports/message_bus.ts";
import type { State } from "../../../streaming/mod.ts";
import { ALL_ACKS, scopedAcks, streamAcks } from "./ack_subject.ts";

export class AckSubscriptions {
  readonly #bus: MessageBus;
  readonly #state: State;
  readonly #domain: string;
  readonly #handler: Handler;
  readonly #general: BusSubscription;
  /** By the name of the stream's channel. */
  readonly #byChannel = new Map<string, { readonly stream: string; readonly subscription: BusSubscription }>();

  constructor(bus: MessageBus, state: State, domain: string, handler: Handler) {
    this.#bus = bus;
    this.#state = state;
    this.#domain = domain;
    this.#handler = handler;
    this.#general = bus.subscribe(domain === "" ? ALL_ACKS : scopedAcks(domain), handler);
    this.updateAll();
  }

  /** Called when the channel has become a stream, or has ceased to be one. */
  update(channel: string): void {
    const stream = this.#state.channels.get(channel)?.stream?.config.name;
    const present = this.#byChannel.get(channel);
    if (this.#domain === "" || present?.stream === stream) return;
    present?.subscription.unsubscribe();
    if (stream === undefined) this.#byChannel.delete(channel);
    else this.#byChannel.set(channel, { stream, subscription: this.#bus.subscribe(streamAcks(stream), this.#handler) });
  }

  updateAll(): void {
    for (const channel of [...this.#byChannel.keys()]) this.update(channel);
    for (const { name } of this.#state.streams.values()) this.update(name);
  }

  close(): void {
    this.#general.unsubscribe();
    for (const { subscription } of this.#byChannel.values()) subscription.unsubscribe();
    this.#byChannel.clear();
  }
}

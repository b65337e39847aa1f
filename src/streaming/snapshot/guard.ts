/**
 * Keeps a snapshot that is written in steps consistent while the state changes. The guard owns the machine's context,
 * and hands it out only to a caller that names what it is about to change. That part is written to the snapshot first,
 * and noted for periodic work.
 */
import type { Operation } from "../../protocol/operations/operations.ts";
import type { Steps } from "../../protocol/steps.ts";
import type { Channel, Consumer, Context, Subscription } from "../core/mod.ts";
import type { SnapshotWriter } from "./writer.ts";
import { ChannelChanges } from "./changes.ts";

export class SnapshotGuard {
  /** The snapshot that is being written. */
  writer: SnapshotWriter | undefined;
  readonly changes: ChannelChanges;
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
    this.changes = new ChannelChanges(context.state.channels);
  }

  /** For work that changes nothing that a snapshot contains. */
  get unreplicated(): Context {
    return this.#context;
  }

  channel(channel: Channel): Context {
    this.changes.note(channel.name);
    this.writer?.before(channel);
    return this.#context;
  }

  subscription({ channel }: Subscription): Context {
    return this.channel(channel);
  }

  consumer({ sub }: Consumer): Context {
    return this.channel(sub.channel);
  }

  /** Channels that do not exist are skipped. */
  channelsOf(changes: readonly { readonly channel: string }[]): Context {
    for (const { channel } of changes) this.#named(channel);
    return this.#context;
  }

  /** An operation changes the channels that it names, or those of its client. */
  operation(operation: Operation): Context {
    if (operation.kind === "set limits") this.changes.noteAll();
    if (operation.kind === "publish" && operation.original !== undefined) this.#named(operation.original.channel);
    if ("channel" in operation) this.#named(operation.channel);
    else if ("clientId" in operation) {
      for (const each of this.#context.state.clients.get(operation.clientId)?.subscriptions ?? []) {
        this.subscription(each);
      }
    }
    return this.#context;
  }

  /** Writes the rest of the snapshot. In the step in which this ends, the caller may change everything. */
  *completeSnapshot(): Steps {
    while (this.writer?.step() === true) yield;
    this.changes.noteAll();
  }

  #named(name: string): void {
    this.changes.note(name);
    const channel = this.writer && this.#context.state.channels.get(name);
    if (channel !== undefined) this.writer?.before(channel);
  }
}

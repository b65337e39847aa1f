/** Writes snapshots of the replicated state. */
import { encodeTimeRecord } from "../../protocol/elapsed_time.ts";
import { limitsWritten } from "../../protocol/limits.ts";
import type { PackedMessages } from "../../protocol/operations/operations.ts";
import { runAtOnce, type Steps } from "../../protocol/steps.ts";
import type { Sequence } from "../../protocol/units.ts";
import type { Channel, Client, State } from "../core/mod.ts";
import { DIGEST_SCHEME } from "../digest.ts";
import { concatenation, type Pieces, type Writing } from "../streams/mod.ts";
import { type ChannelCopy, copyChannel, encodeChannel } from "./channel_writer.ts";
import { recentSnapshot, StateSnapshot, VERSION } from "./format.ts";

/** The first message that the store holds of a channel at this moment. */
export type FirstOf = (channel: string) => Sequence;

/** What a snapshot includes besides the state. */
interface Along {
  /** The recent publishes. They are copied immediately. */
  readonly recent?: readonly PackedMessages[];
  readonly firstOf?: FirstOf;
}

/**
 * Writes a point-in-time snapshot in steps. The state may change meanwhile, provided that {@link before} is called for
 * each channel before its first change. Protobuf fields can be concatenated, so the pieces decode like a single
 * encoding.
 */
export class SnapshotWriter {
  readonly #pieces: (Uint8Array | Pieces)[] = [];
  readonly #clients: readonly Client[];
  readonly #channels: readonly Channel[];
  /** The channels that are not completely copied, with their piece indexes. */
  readonly #left = new Map<Channel, { readonly place: number; readonly copying: Steps<ChannelCopy> }>();
  readonly #digest: number;
  readonly #time: string;
  #nextClient = 0;
  #nextChannel = 0;
  #joining: Steps<Uint8Array> | undefined;
  #joined: Uint8Array | undefined;
  /** The channels that are copied but not yet encoded, with their piece indexes. */
  readonly #copied: { readonly place: number; readonly steps: Writing }[] = [];

  constructor(state: State, { recent = [], firstOf = () => 0 }: Along = {}) {
    const { maxChannels, channels } = state.limits;
    const head = {
      version: VERSION,
      maxChannels,
      limits: channels.map(limitsWritten),
      recent: recent.map(recentSnapshot),
      budgets: [...state.budgets].map(([node, capacity]) => ({ node, capacity })),
    };
    this.#pieces.push(StateSnapshot.encode(head));
    this.#clients = [...state.clients.values()];
    this.#channels = [...state.channels.values()];
    this.#digest = state.digest;
    this.#time = state.time === undefined ? "" : encodeTimeRecord(state.time);
    for (const [i, channel] of this.#channels.entries()) {
      const place = this.#clients.length + 1 + i;
      this.#left.set(channel, { place, copying: copyChannel(channel, firstOf(channel.name)) });
    }
  }

  /** Copies a channel that is about to change, unless that is done. */
  before(channel: Channel): void {
    const left = this.#left.get(channel);
    if (left !== undefined) this.#copyEnded(channel, runAtOnce(left.copying));
  }

  /** Writes one client, or part of a channel. Returns `false` when everything is written. */
  step(): boolean {
    if (this.#nextClient < this.#clients.length) {
      const client = this.#clients[this.#nextClient++]!;
      this.#pieces[this.#nextClient] = StateSnapshot.encode({ clients: [client] });
      return true;
    }
    // Copies are encoded first, so that few exist at a time.
    const next = this.#copied.at(-1);
    if (next === undefined) return this.#copySome() || this.#join();
    const step = next.steps.next();
    if (!step.done) return true;
    this.#copied.pop();
    this.#pieces[next.place] = step.value;
    return true;
  }

  /** Returns the snapshot. {@link step} must have returned `false`. */
  finish(): Uint8Array {
    return this.#joined!;
  }

  /** Returns `false` if all channels are copied. */
  #copySome(): boolean {
    const channel = this.#channels[this.#nextChannel];
    if (channel === undefined) return false;
    const step = this.#left.get(channel)?.copying.next();
    if (step?.done) this.#copyEnded(channel, step.value);
    if (!this.#left.has(channel)) this.#nextChannel++;
    return true;
  }

  #copyEnded(channel: Channel, copy: ChannelCopy): void {
    this.#copied.push({ place: this.#left.get(channel)!.place, steps: encodeChannel(copy) });
    this.#left.delete(channel);
  }

  #join(): boolean {
    if (this.#joined !== undefined) return false;
    this.#joining ??= concatenation([
      ...this.#pieces.splice(0).flat(),
      StateSnapshot.encode({ digest: this.#digest, digestScheme: DIGEST_SCHEME, time: this.#time }),
    ]);
    const step = this.#joining.next();
    if (step.done) this.#joined = step.value;
    return !step.done;
  }
}

/** Writes the state at once. */
export function encodeSnapshot(state: State): Uint8Array {
  const writing = new SnapshotWriter(state);
  while (writing.step());
  return writing.finish();
}

/** Tracks stored data that this server can no longer read, and reports it to operators while it is missing. */
import type { ChannelStore, Loss } from "../../ports/store.ts";
import type { Sequence } from "../../protocol/units.ts";
import { channelLabel } from "../../protocol/channel_labels.ts";

/** Further losses are only logged. */
const MAX_LOSSES = 1_000;

/** Messages `from` to `to` of a channel that cannot be read. */
export interface LostMessages {
  readonly channel: string;
  readonly from: Sequence;
  readonly to: Sequence;
  readonly problem: string;
  /** No other node has them either, or the server is standalone. */
  readonly isFinal: boolean;
}

export class Losses {
  #messages: LostMessages[] = [];
  readonly #others: readonly Loss[];
  readonly #channels: ReadonlyMap<string, ChannelStore>;

  /** `found` is the losses that the store reported at recovery. */
  constructor(channels: ReadonlyMap<string, ChannelStore>, found: readonly Loss[] = []) {
    this.#channels = channels;
    this.#others = found.filter(({ messages }) => messages === undefined);
    for (const { problem, messages } of found) {
      if (messages !== undefined) this.add({ ...messages, problem, isFinal: false });
    }
  }

  /** Returns whether any of these messages was not yet known to be lost. */
  add(lost: LostMessages): boolean {
    const { channel, from, to, isFinal } = lost;
    const touching = this.#messages.filter((each) =>
      each.channel === channel && each.from <= to + 1 && each.to >= from - 1 && each.isFinal === isFinal
    );
    if (touching.some((each) => each.from <= from && each.to >= to)) return false;
    if (isFinal) this.regained(channel, from, to);
    const [first] = touching;
    const all = { ...first ?? lost, from: Math.min(from, ...touching.map((each) => each.from)) };
    this.#messages = this.#messages.filter((each) => !touching.includes(each));
    if (this.#messages.length < MAX_LOSSES) {
      this.#messages.push({ ...all, to: Math.max(to, ...touching.map((each) => each.to)) });
    }
    return true;
  }

  /** Records that these messages are readable again. */
  regained(channel: string, from: Sequence, to: Sequence): void {
    this.#messages = this.#messages.flatMap((each) => {
      if (each.channel !== channel || each.from > to || each.to < from) return [each];
      const before = each.from < from ? [{ ...each, to: from - 1 }] : [];
      return each.to > to ? [...before, { ...each, from: to + 1 }] : before;
    });
  }

  /** Returns the end of the permanently lost range that contains `sequence`, if there is one. */
  finalUntil(channel: string, sequence: Sequence): Sequence | undefined {
    return this.#messages.find((each) =>
      each.isFinal && each.channel === channel && each.from <= sequence && each.to >= sequence
    )?.to;
  }

  isMissing(channel: string, from: Sequence, to: Sequence): boolean {
    return this.#messages.some((each) => each.channel === channel && each.from <= to && each.to >= from);
  }

  /** The lost ranges, except those that have since been evicted or deleted. */
  get messages(): readonly LostMessages[] {
    return this.#messages = this.#messages.filter(({ channel, to }) => {
      const store = this.#channels.get(channel);
      return store !== undefined && store.messages.first <= to;
    });
  }

  /** A description of each loss. */
  get texts(): readonly string[] {
    return [...this.#others.map(({ problem }) => problem), ...this.messages.map(lossText)];
  }
}

export function lossText(lost: LostMessages): string {
  return `${channelLabel(lost.channel)}: ${rangeText(lost)} ${lost.problem}`;
}

export function rangeText({ from, to }: Pick<LostMessages, "from" | "to">): string {
  return from === to ? `message ${from}` : `messages ${from} to ${to}`;
}

/** Reads message timestamps from the stores, and caches those that consecutive requests need. */
import { type Clock, sleep } from "../../ports/clock.ts";
import type { ChannelStore } from "../../ports/store.ts";
import { MsgProto } from "../../protocol/messages/client_messages.ts";
import type { Nanos, Sequence } from "../../protocol/units.ts";

/** The reader yields to other work after this many reads. */
const READS_AT_ONCE = 32;

/** Names a message, for example a durable's oldest unacknowledged one. */
interface MessageReference {
  readonly channel: { readonly name: string };
  readonly oldest: Sequence | undefined;
}

type Known = WeakMap<ChannelStore, Map<Sequence, Nanos>>;

export class MessageTimes {
  /** The timestamps of the previous call, by channel. */
  #known: Known = new WeakMap();
  readonly clock: Clock;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns the timestamp for each reference whose message is readable. */
  async ofOldest<T extends MessageReference>(
    references: readonly T[],
    stores: ReadonlyMap<string, ChannelStore>,
  ): Promise<ReadonlyMap<T, Nanos>> {
    const times = new Map<T, Nanos>();
    const known: Known = new WeakMap();
    let reads = 0;
    for (const each of references) {
      const store = stores.get(each.channel.name);
      if (each.oldest === undefined || store === undefined) continue;
      let time = known.get(store)?.get(each.oldest) ?? this.#known.get(store)?.get(each.oldest);
      if (time === undefined) {
        time = await timeOf(store, each.oldest);
        if (++reads % READS_AT_ONCE === 0) await sleep(this.clock, 0);
      }
      if (time === undefined) continue;
      times.set(each, time);
      const here = known.get(store);
      if (here === undefined) known.set(store, new Map([[each.oldest, time]]));
      else here.set(each.oldest, time);
    }
    this.#known = known;
    return times;
  }
}

async function timeOf({ messages }: ChannelStore, sequence: Sequence): Promise<Nanos | undefined> {
  let time: Nanos | undefined;
  try {
    await messages.read(sequence, messages.last, 1, (_sequence, buffer, start, end) => {
      time = MsgProto.decode(buffer, start, end).timestamp;
      return false;
    });
  } catch {
    // The delivery path reports store errors; monitoring only omits the timestamp.
  }
  return time;
}

/** The channels that one periodic task must visit: those that have changed, and those that it has asked to see again. */
import { qualifiedName } from "../protocol/jetstream/account_channels.ts";
import type { Channel, State, StreamChannel } from "./core/mod.ts";
import type { ChannelChanges } from "./snapshot/mod.ts";

export interface Watched {
  readonly state: State;
  readonly changes: ChannelChanges;
}

export class Agenda {
  readonly #machine: Watched;
  readonly #again = new Set<string>();
  #position = 0;

  constructor(machine: Watched) {
    this.#machine = machine;
  }

  /** The next take includes this channel. */
  readonly again = (name: string): void => void this.#again.add(name);

  /** The next take includes all channels, as the first does. */
  reset(): void {
    this.#position = 0;
  }

  takeChannels(): Channel[] {
    return this.#take(Infinity) ?? [...this.#machine.state.channels.values()];
  }

  /** For an account's view, the work is bounded by its own streams, however busy other accounts are. */
  takeStreams(): StreamChannel[] {
    const { streams } = this.#machine.state;
    const isOwn = (channel: Channel): channel is StreamChannel => {
      if (channel.stream === undefined) return false;
      const { account, config: { name } } = channel.stream;
      return streams.get(name) === channel || streams.get(qualifiedName(account, name)) === channel;
    };
    return this.#take(streams.size)?.filter(isOwn) ?? [...streams.values()];
  }

  #take(most: number): Channel[] | undefined {
    const { changes, state: { channels } } = this.#machine;
    const changed = changes.since(this.#position, most);
    this.#position = changes.position();
    const again = [...this.#again].flatMap((name) => channels.get(name) ?? []);
    this.#again.clear();
    return changed && [...new Set([...changed, ...again])];
  }
}

/**
 * What a partitioned server has learned about the other servers of its cluster id. A server that crashes stays listed
 * until another one takes over some of its channels, so that a listing of all channels can report that some are
 * missing.
 */
import type { ChannelServer } from "../../protocol/administration.ts";
import { firstOverlap } from "../../protocol/subjects/subjects.ts";

/**
 * These limits exceed any real deployment. They bound memory, because a client that may publish on the partition
 * subject could announce servers without end.
 */
const SERVERS_MAX = 1_000;
const CHANNELS_MAX = 10_000;

export class OtherServers {
  readonly #known = new Map<string, ChannelServer>();

  get list(): readonly ChannelServer[] {
    return [...this.#known.values()];
  }

  /** Whether any server's channels are unknown. Its replacement cannot be detected by overlapping channels. */
  get hasNameless(): boolean {
    return this.list.some(({ channels }) => channels.length === 0);
  }

  has(server: string): boolean {
    return this.#known.has(server);
  }

  /** Adds to a server's known channels. Channels are exclusive, so a server with overlapping ones is gone. */
  found(server: string, state: "serving" | "silent", channels: readonly string[]): void {
    const before = this.#known.get(server)?.channels ?? [];
    for (const [id, other] of this.#known) {
      if (id !== server && firstOverlap(channels, other.channels) !== undefined) this.#known.delete(id);
    }
    this.#set({ server, state, channels: [...new Set([...before, ...channels])].slice(-CHANNELS_MAX) });
  }

  stopped(server: string): void {
    const other = this.#known.get(server);
    if (other !== undefined) this.#known.set(server, { ...other, state: "stopped" });
  }

  /** Records the servers that replied to a request to all. Absent servers with unknown channels are forgotten. */
  replied(present: ReadonlySet<string>): void {
    for (const { server, channels } of this.list) {
      if (channels.length === 0 && !present.has(server)) this.#known.delete(server);
    }
    for (const server of present) {
      if (!this.#known.has(server)) this.#set({ server, state: "silent", channels: [] });
    }
  }

  #set(other: ChannelServer): void {
    this.#known.set(other.server, other);
    if (this.#known.size > SERVERS_MAX) this.#known.delete(this.#known.keys().next().value!);
  }
}

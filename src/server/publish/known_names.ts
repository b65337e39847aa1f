/** Looks up the channels and clients of publish requests by their bytes, without allocating for known ones. */
import { latin1 } from "../../protocol/bytes/bytes.ts";
import { ofStream, Text } from "../../protocol/errors.ts";
import type { PubMsgOffsets } from "../../protocol/messages/publish_request.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import { isAccountChannel, STREAMING_ACCOUNT } from "../../protocol/jetstream/account_channels.ts";
import { isIndexed, type Machine } from "../../streaming/mod.ts";
import { ByteTable } from "./byte_table.ts";

/** The size of each cache. */
const TABLE_ENTRIES = 65_536;
/** The cached names without a channel. */
const SPARE_NAMES = 256;

export interface KnownClient {
  readonly id: Uint8Array;
}

export class KnownNames {
  readonly #machine: Machine;
  readonly #channels = new ByteTable<string | undefined>(TABLE_ENTRIES);
  readonly #byConnId = new ByteTable<KnownClient | undefined>(TABLE_ENTRIES);
  readonly #byClientId = new ByteTable<KnownClient | undefined>(TABLE_ENTRIES);

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Returns the name in `buffer[start, end)`, or `undefined` if STAN clients cannot publish to it. */
  channelAt(buffer: Uint8Array, start: number, end: number): string | undefined {
    let channel = this.#channels.get(buffer, start, end);
    if (channel !== undefined) return channel;
    channel = new TextDecoder().decode(buffer.subarray(start, end));
    if (!isChannelName(channel) || isAccountChannel(channel)) return undefined;
    // STAN clients cannot publish to an indexed stream.
    if (isIndexed(this.#machine.state.channels.get(channel))) return undefined;
    // The names of refused and deleted channels must not accumulate.
    if (this.#channels.size > this.#machine.state.channels.size + SPARE_NAMES) this.#channels.clear();
    this.#channels.add(buffer, start, end, channel);
    return channel;
  }

  /** Returns why STAN clients cannot publish to the name in `buffer[start, end)`. */
  refusalAt(buffer: Uint8Array, start: number, end: number): string {
    const { stream } = this.#machine.state.channels.get(new TextDecoder().decode(buffer.subarray(start, end))) ?? {};
    return stream?.account === STREAMING_ACCOUNT ? ofStream(stream.config.name) : Text.invalidPublishRequest;
  }

  /** Returns the request's client, by its connection id if it has one and otherwise by its client id. */
  clientOf(buffer: Uint8Array, request: PubMsgOffsets): KnownClient | undefined {
    const { connIdStart, connIdEnd, clientStart, clientEnd } = request;
    const byConnId = connIdEnd > connIdStart;
    const start = byConnId ? connIdStart : clientStart;
    const end = byConnId ? connIdEnd : clientEnd;
    const table = byConnId ? this.#byConnId : this.#byClientId;
    const known = table.get(buffer, start, end);
    if (known !== undefined) return known;
    const client = byConnId
      ? this.#machine.state.clientsByConnId.get(latin1(buffer, start, end))
      : this.#machine.state.clients.get(new TextDecoder().decode(buffer.subarray(start, end)));
    if (client === undefined) return undefined;
    const entry = { id: new TextEncoder().encode(client.id) };
    table.add(buffer, start, end, entry);
    return entry;
  }

  /** Channels may have become indexed streams. */
  streamsChanged(): void {
    this.#channels.clear();
  }

  /** Clients have connected or closed, so the cached ones may be stale. */
  clientsChanged(): void {
    this.#byConnId.clear();
    this.#byClientId.clear();
  }
}

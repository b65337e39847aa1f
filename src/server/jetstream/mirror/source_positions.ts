/** The source headers of messages say how far each source has been copied. This server's differ from nats-server's. */
import { natsHash } from "../../../protocol/accounts/account_hashes.ts";
import {
  type InheritedOrigin,
  parseApiTime,
  readPublishConditions,
  SOURCE_HEADER,
  sourceKey,
  type SourcesState,
  type StreamConfig,
  type StreamSource,
} from "../../../protocol/jetstream/mod.ts";
import type { Nanos, Sequence } from "../../../protocol/units.ts";
import type { Stream } from "../../../streaming/mod.ts";
import { apiTime } from "../read/stored_copy.ts";

const OWN_HEADER = /Nats-Stream-Source: ([^ \t-\r]+) (\d+)\r\n\r\n$/;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** How nats-server names a source in a header: the stream, the filters and the destinations. */
export function natsSourceName(source: StreamSource): readonly [name: string, filters: string, destinations: string] {
  const { name, external, consumer } = source;
  const rules = source.subject_transforms ?? [{ src: source.filter_subject ?? "", dest: "" }];
  const place = [name, external && natsHash(external.api), consumer && `C=${natsHash(consumer.name)}`];
  const joined = (part: "src" | "dest") => rules.map((rule) => rule[part] || ">").join("\f");
  return [place.filter((part) => part !== undefined).join(":"), joined("src"), joined("dest")];
}

/** Where a stream is. `account` is empty on a server without accounts. */
export interface StreamPlace {
  readonly account: string;
  readonly domain: string;
}

/** Returns nats-server's names for the durable consumers through which a stream reads its origins. */
export function natsConsumerNames(
  { name, mirror, sources = [] }: StreamConfig,
  { account, domain }: StreamPlace,
): (origin: StreamSource) => string {
  const id = natsHash([name, account || "$G", ...domain === "" ? [] : [domain]].join(" "));
  if (mirror !== undefined) return () => `JS_MIRROR_${id}`;
  const byName = Map.groupBy(sources, (source) => source.name);
  return (origin) => {
    const isRepeated = (byName.get(origin.name)?.length ?? 0) > 1;
    return `JS_SRC_${natsHash(isRepeated ? [id, ...natsSourceName(origin)].join(" ") : id)}`;
  };
}

/**
 * Returns how the mirror or the sources of a stream from nats-server continue. Like nats-server, a source without a known
 * position continues at `lastTime`, the time of the stream's last message. It is 0 if the stream still has its first one.
 */
export function inheritedOrigins(
  config: StreamConfig,
  place: StreamPlace,
  positions: ReadonlyMap<string, Sequence>,
  lastTime: Nanos,
): InheritedOrigin[] {
  const { mirror, sources = [], subjects } = config;
  const nameOf = natsConsumerNames(config, place);
  // Only then does a message prove that the source has reached its start sequence.
  const isSole = sources.length === 1 && subjects.length === 0;
  return (mirror === undefined ? sources : [mirror]).map((origin) => {
    const key = sourceKey(origin);
    const hasBegun = lastTime > (parseApiTime(origin.opt_start_time ?? "") ?? 0n) &&
      (origin.opt_start_seq === undefined || isSole);
    return { key, consumer: nameOf(origin), ...(hasBegun && !positions.has(key) && { since: apiTime(lastTime) }) };
  });
}

/** Returns the origin with the start that applies while the stream has no position in it. */
export function resumedOrigin({ inherited }: Stream, origin: StreamSource): StreamSource {
  const key = inherited && sourceKey(origin);
  const since = inherited?.find((each) => each.key === key)?.since;
  if (since === undefined) return origin;
  const { opt_start_seq: _sequence, ...rest } = origin;
  return { ...rest, opt_start_time: since };
}

/** Returns `undefined` if the stream has copied from no source. `last` is the stream's last sequence. */
export function natsSourcesState({ config, origins }: Stream, last: Sequence): SourcesState | undefined {
  const positions = (config.sources ?? []).map((source) =>
    [natsSourceName(source).join(" "), origins.get(sourceKey(source)) ?? 0] as const
  )
    .filter(([, position]) => position > 0);
  return positions.length === 0 ? undefined : { upTo: last, positions };
}

/** Returns what a source header can call this source, without the sequence. Before 2.10 it names only the stream. */
function headerNames(source: StreamSource): ReadonlySet<string> {
  const name = natsSourceName(source);
  return new Set([sourceKey(source), name[0], name.join(" ")]);
}

function sourceIn(headers: Uint8Array): { readonly name: string; readonly position: Sequence } | undefined {
  const [name, text, ...rest] = readPublishConditions(headers, 0, headers.length)?.source?.split(" ") ?? [];
  const position = Number(text);
  return Number.isSafeInteger(position) && position > 0
    ? { name: [name, ...rest.slice(0, 2)].join(" "), position }
    : undefined;
}

/** Returns a function that reads the origin sequence from the headers of a message, if it is of this source. */
export function originSequences(source: StreamSource): (headers: Uint8Array) => Sequence | undefined {
  const names = headerNames(source);
  return (headers) => {
    const found = sourceIn(headers);
    return found !== undefined && names.has(found.name) ? found.position : undefined;
  };
}

export class SourcePositions {
  /** The newest message of each source, by its key: its sequence there and in the stream. */
  readonly #newest = new Map<string, { readonly position: Sequence; readonly sequence: Sequence }>();
  /** The keys of the sources that a header can mean. */
  readonly #keys = new Map<string, string[]>();

  constructor(sources: readonly StreamSource[]) {
    for (const source of sources) {
      const key = sourceKey(source);
      for (const each of headerNames(source)) {
        this.#keys.set(each, [...this.#keys.get(each) ?? [], key]);
      }
    }
    // This server's own headers have the key, which names exactly one source.
    for (const key of sources.map(sourceKey)) this.#keys.set(key, [key]);
  }

  take(sequence: Sequence, headers: Uint8Array): void {
    if (this.#keys.size === 0) return;
    const found = sourceIn(headers);
    if (found === undefined) return;
    for (const key of this.#keys.get(found.name) ?? []) this.#newest.set(key, { position: found.position, sequence });
  }

  /** Returns the last sequence of each source, by its key. `last` is the stream's last sequence. */
  positions(last: Sequence, state: SourcesState | undefined): Map<string, Sequence> {
    const positions = new Map([...this.#newest].map(([key, { position }]) => [key, position]));
    // After a crash the state can be ahead of the messages, and would make a source skip the lost ones.
    if (state === undefined || state.upTo > last) return positions;
    for (const [name, position] of state.positions.filter(([, position]) => position > 0)) {
      for (const key of this.#keys.get(name) ?? []) {
        if ((this.#newest.get(key)?.sequence ?? 0) <= state.upTo) positions.set(key, position);
      }
    }
    return positions;
  }
}

/**
 * Returns a function that rewrites the source header of a message for a backup. nats-server finds its position in a source
 * by that header, and understands this server's only for a local source without a filter.
 */
export function natsSourceHeaders(
  sources: readonly StreamSource[],
): (headers: Uint8Array, subject: Uint8Array) => Uint8Array {
  const names = new Map(
    sources.filter((each) => sourceKey(each) !== each.name).map((each) => [sourceKey(each), natsSourceName(each)]),
  );
  if (names.size === 0) return (headers) => headers;
  return (headers, subject) => {
    // This server appends the header last.
    const [line, key = "", sequence] = OWN_HEADER.exec(decoder.decode(headers)) ?? [];
    const [name, filters, destinations] = names.get(key) ?? [];
    if (name === undefined) return headers;
    const kept = headers.subarray(0, headers.length - encoder.encode(line).length);
    const value = [name, sequence, filters, destinations, decoder.decode(subject)].join(" ");
    const added = encoder.encode(`${SOURCE_HEADER}: ${value}\r\n\r\n`);
    const result = new Uint8Array(kept.length + added.length);
    result.set(kept);
    result.set(added, kept.length);
    return result;
  };
}

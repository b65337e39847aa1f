/** The source headers of messages say how far each source has been copied. This server's differ from nats-server's. */
import { createHash } from "node:crypto";
import { readPublishConditions, SOURCE_HEADER, sourceKey, type StreamSource } from "../../protocol/jetstream/mod.ts";
import type { Sequence } from "../../protocol/units.ts";

const HASH_DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
const HASH_LENGTH = 8;
const OWN_HEADER = /Nats-Stream-Source: (\S+) (\d+)\r\n\r\n$/;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** How nats-server names a source in a header: the stream, the filters and the destinations. */
export function natsSourceName(source: StreamSource): readonly [name: string, filters: string, destinations: string] {
  const { name, external } = source;
  const rules = source.subject_transforms ?? [{ src: source.filter_subject ?? "", dest: "" }];
  const digest = external && createHash("sha256").update(external.api).digest().subarray(0, HASH_LENGTH);
  const hash = digest && Array.from(digest, (byte) => HASH_DIGITS[byte % HASH_DIGITS.length]).join("");
  const joined = (part: "src" | "dest") => rules.map((rule) => rule[part] || ">").join("\f");
  return [hash === undefined ? name : `${name}:${hash}`, joined("src"), joined("dest")];
}

export class SourcePositions {
  /** The last sequence of each source, by its key. */
  readonly positions = new Map<string, Sequence>();
  /** The keys of the sources that a header can mean. Before 2.10 it names only the stream. */
  readonly #keys = new Map<string, string[]>();

  constructor(sources: readonly StreamSource[]) {
    for (const source of sources) {
      const key = sourceKey(source);
      const name = natsSourceName(source);
      for (const each of new Set([key, name[0], name.join(" ")])) {
        this.#keys.set(each, [...this.#keys.get(each) ?? [], key]);
      }
    }
    // This server's own headers have the key, which names exactly one source.
    for (const key of sources.map(sourceKey)) this.#keys.set(key, [key]);
  }

  take(headers: Uint8Array): void {
    if (this.#keys.size === 0) return;
    const [name, text, ...rest] = readPublishConditions(headers, 0, headers.length)?.source?.split(" ") ?? [];
    const sequence = Number(text);
    if (!Number.isSafeInteger(sequence)) return;
    for (const key of this.#keys.get([name, ...rest.slice(0, 2)].join(" ")) ?? []) this.positions.set(key, sequence);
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

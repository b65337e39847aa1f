/** Derives names for streams and consumers, which allow fewer characters than channels and durables do. */
import { fnv1a } from "../bytes/text.ts";

/** JetStream allows 255 characters; the rest is reserved for the suffix that makes a name unique. */
const LONGEST = 200;
/** As on nats-server. The name is part of every delivery's reply subject. */
const GENERATED_LENGTH = 8;

/** Assigns each text a unique name, which is stable for the lifetime of this object. */
export class Names {
  readonly #names = new Map<string, string>();
  readonly #taken = new Set<string>();

  /** Assigns names to all texts. On a collision, the text that is already a valid name keeps it. */
  add(texts: readonly string[]): void {
    const isName = (text: string) => plain(text) === text;
    for (const text of texts.filter(isName)) this.of(text);
    for (const text of texts) this.of(text);
  }

  of(text: string): string {
    const known = this.#names.get(text);
    if (known !== undefined) return known;
    const wanted = plain(text);
    const name = this.#taken.has(wanted) || text.length > LONGEST ? `${wanted}_${hash(text)}` : wanted;
    this.#names.set(text, name);
    this.#taken.add(name);
    return name;
  }
}

/**
 * Returns a name for a consumer whose request gives none. It is the end of a NUID's counter, which does not repeat within
 * a process. `isTaken` excludes the names that clients and other processes have chosen.
 */
export function generatedConsumerName(nuid: () => string, isTaken: (name: string) => boolean): string {
  for (;;) {
    const name = nuid().slice(-GENERATED_LENGTH);
    if (!isTaken(name)) return name;
  }
}

function plain(text: string): string {
  return text.replaceAll(/[^A-Za-z0-9_-]/g, "_").slice(0, LONGEST);
}

/** FNV-1a over UTF-16 units, eight hexadecimal digits. */
function hash(text: string): string {
  return fnv1a(text).toString(16).padStart(8, "0");
}

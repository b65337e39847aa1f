/** Subjects, headers and sizes at the edge of what is legal. */
import type { SeededRandom } from "../seeded_random.ts";

export const MAX_PAYLOAD = 1024 * 1024;

export function times<T>(count: number, make: (i: number) => T): T[] {
  return Array.from({ length: Math.floor(count) }, (_, i) => make(i));
}

/** Returns the limit, a neighbour of it, or a value in its upper half. */
export function near(limit: number, random: SeededRandom): number {
  return random.pick([limit, limit, limit - 1, limit + 1, random.between(limit >> 1, limit)]);
}

/** Returns about `length` characters with the most levels possible. */
export function deep(first: string | number, length: number, level = "a."): string {
  return `${first}${level[1]}${level.repeat((length - String(first).length - 2) >> 1)}x`;
}

/** Returns the 2^`levels` patterns that match `a.a.a…`. */
export function overlapping(levels: number, any: string, separator: string): string[] {
  return times(2 ** levels, (i) => times(levels, (bit) => (i >> bit & 1) === 1 ? any : "a").join(separator));
}

const LINES: readonly ((i: number) => string)[] = [
  () => "a:b",
  () => "a:",
  (i) => `${i.toString(36)}:b`,
  (i) => `Uberctx-${i.toString(36)}:b`,
  () => "B3:1",
  () => "Content-Type:a",
  () => "Nats-Request-Info:a",
  () => "Nats-Msg-Id:a",
  () => `a:${" ".repeat(60_000)}b`,
];

/** Returns a header block of at most `size` bytes for each kind of line. */
export function headerBlocks(size: number, first = ""): string[] {
  return LINES.map((lineOf) => {
    let block = `NATS/1.0\r\n${first}`;
    for (let i = 0, line; block.length + (line = lineOf(i)).length + 4 <= size; i++) block += `${line}\r\n`;
    return `${block}\r\n`;
  });
}

/** `words` are the verb, the subject, and what else precedes the sizes. */
export function withHeaders(words: string, block: string): string {
  return `${words} ${block.length} ${block.length}\r\n${block}\r\n`;
}

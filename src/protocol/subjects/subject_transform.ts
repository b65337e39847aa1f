/** Subject transforms, such as `orders.*` to `shop.$1`. Strings hold one character per byte, like subjects on the wire. */
import type { ByteText, PlainText } from "../bytes/byte_text.ts";
import { hasWildcard } from "./subjects.ts";
import { fnv1a } from "../bytes/text.ts";

/** One token of a destination: a literal, or a function of the source's tokens. */
type Part = string | ((wildcards: readonly string[], subject: string, random: Draw) => string);

/** Returns a random integer in `[0, bound)`. */
export type Draw = (bound: number) => number;

/**
 * `complete`: the rules of NATS 2.9, under which a destination uses every wildcard; imports need that. `stream`: the
 * rules of current NATS servers for streams and mappings, under which it may drop wildcards and has more functions.
 */
export type TransformRules = "complete" | "stream";

/** Returns the 1-based wildcard number of a placeholder, or `undefined` for any other token. */
function placeholder(token: string): number | undefined {
  const number = /^\$(\d+)$/.exec(token)?.[1] ?? /^\{\{\s*wildcard\s*\(\s*(\d+)\s*\)\s*\}\}$/i.exec(token)?.[1];
  return number === undefined ? undefined : Number(number);
}

/** The source and destination do not form a valid transform. */
export class BadTransform extends Error {}

const BAD = "invalid mapping destination";
/** The calls that need no wildcard. `partition(n)` then hashes the whole subject. */
const WITHOUT_WILDCARDS = /^\{\{\s*(partition|random)\s*\(\s*\+?(\d{1,10})\s*\)\s*\}\}$/i;
/** The functions that `account_hashes.ts` resolves when a configuration is read. */
export const HASH_CALL = /^\{\{\s*(account-hash(?:-import|-leaf-remote)?)\s*\((.*)\)\s*\}\}$/i;
const MAX_INT32 = 2 ** 31 - 1;

/** `Text`: the representation of the source, the destination and every subject. */
export class SubjectTransform<Text extends string = string> {
  readonly source: string;
  readonly destination: string;
  /** Whether {@link apply} draws random numbers. */
  readonly isRandom: boolean;
  readonly #parts: readonly Part[];
  /** Tokens before the `>` of the source; -1 without one. */
  readonly #head: number;
  /** The token positions of the `*` wildcards in the source. */
  readonly #wildcards: readonly number[];

  /** Throws BadTransform. */
  constructor(source: Text, destination: Text, rules: TransformRules = "complete") {
    this.source = source;
    this.destination = destination;
    const from = source.split(".");
    const to = destination.split(".");
    this.#head = from.at(-1) === ">" ? from.length - 1 : -1;
    this.#wildcards = from.flatMap((token, index) => token === "*" ? [index] : []);
    if (to.includes("")) throw new BadTransform(`${BAD}: invalid subject in `);
    if ((to.at(-1) === ">") !== (this.#head >= 0) || to.includes("*")) throw new BadTransform("invalid subject");
    this.isRandom = to.some((token) => WITHOUT_WILDCARDS.exec(token)?.[1]?.toLowerCase() === "random");
    // If the source has no wildcard, a placeholder is literal text.
    if (!hasWildcard(source)) {
      const isCall = (token: string) => rules === "stream" && isCallWithoutWildcards(token);
      this.#parts = to.map((token) => isCall(token) ? partOf(token, 0, [], rules) : token);
    } else {
      const used: number[] = [];
      const tokens = this.#head >= 0 ? to.slice(0, -1) : to;
      this.#parts = tokens.map((token) => partOf(token, this.#wildcards.length, used, rules));
      if (rules === "complete" && used.length < this.#wildcards.length) {
        throw new BadTransform(`${BAD}: not using all of the token wildcard(s)`);
      }
    }
  }

  /** Throws BadTransform for a placeholder that stays literal text because the source has no wildcard. */
  checkPlaceholders(): void {
    for (const part of this.#parts) if (typeof part === "string") partOf(part, this.#wildcards.length, [], "stream");
  }

  /** Transforms a subject that matches the source. */
  apply(subject: Text, random: Draw = () => 0): Text {
    if (this.source === this.destination) return subject;
    const tokens = subject.split(".");
    const wildcards = this.#wildcards.map((index) => tokens[index]!);
    const parts = this.#parts.map((part) => typeof part === "string" ? part : part(wildcards, subject, random));
    return (this.#head < 0 ? parts : [...parts, ...tokens.slice(this.#head)]).join(".") as Text;
  }
}

/** Whether a token of a destination is evaluated even if the source has no wildcard. */
export function isCallWithoutWildcards(token: string): boolean {
  return WITHOUT_WILDCARDS.test(token);
}

/** Returns why a subject cannot be used, if `withHashes` has left a call in it. */
export function unresolvedHashIn(subject: string): string | undefined {
  const call = subject.split(".").find((token) => HASH_CALL.test(token));
  return call && `${call} is not available here: write the hash itself, or a wildcard`;
}

/** Numbers the wildcards of a pattern: `orders.*.*` becomes `orders.$1.$2`. */
export function numbered(pattern: ByteText): ByteText;
export function numbered(pattern: string): string;
export function numbered(pattern: string): string {
  let wildcards = 0;
  return pattern.split(".").map((token) => token === "*" ? `$${++wildcards}` : token).join(".");
}

/** The reverse of {@link numbered}: returns a destination's pattern, in which each `$n` becomes `*`. */
export function patternOf(destination: ByteText): ByteText;
export function patternOf(destination: string): string;
export function patternOf(destination: string): string {
  return destination.split(".").map((token) => placeholder(token) === undefined ? token : "*").join(".");
}

/** A pattern that matches every subject that a destination can produce. A function may produce several tokens. */
export function rangeOf(destination: string): string {
  const tokens = patternOf(destination).split(".");
  const call = tokens.findIndex((token) => token.startsWith("{{"));
  return (call < 0 ? tokens : [...tokens.slice(0, call), ">"]).join(".");
}

/**
 * Returns the transform from the destination's {@link patternOf} back to the source. Throws BadTransform if a function
 * makes it irreversible.
 */
export function inverse(source: ByteText, destination: ByteText): SubjectTransform<ByteText> {
  const places = destination.split(".").map(placeholder).filter((number) => number !== undefined);
  let wildcards = 0;
  const back = source.split(".").map((token) => {
    if (token !== "*") return token;
    const place = places.indexOf(++wildcards);
    if (place < 0) throw new BadTransform(`${BAD}: not using all of the token wildcard(s)`);
    return `$${place + 1}`;
  });
  return new SubjectTransform(patternOf(destination), back.join(".") as ByteText);
}

/** Returns the pattern of the subjects that match both patterns, or `undefined` if there are none. */
export function intersection(a: ByteText, b: ByteText): ByteText | undefined;
export function intersection(a: PlainText, b: PlainText): string | undefined;
export function intersection(a: string, b: string): string | undefined {
  const left = a.split(".");
  const right = b.split(".");
  const both: string[] = [];
  for (let i = 0;; i++) {
    if (i === left.length || i === right.length) return left.length === right.length ? both.join(".") : undefined;
    if (left[i] === ">") return [...both, ...right.slice(i)].join(".");
    if (right[i] === ">") return [...both, ...left.slice(i)].join(".");
    if (left[i] !== right[i] && left[i] !== "*" && right[i] !== "*") return undefined;
    both.push(left[i] === "*" ? right[i]! : left[i]!);
  }
}

/** Parses one token of a destination. The wildcards that it uses are appended to `used`. */
function partOf(token: string, wildcards: number, used: number[], rules: TransformRules): Part {
  const take = (number: number): number => {
    if (number < 1 || number > wildcards) {
      throw new BadTransform(`${BAD}: wildcard index out of range in ${token}: [${number}]`);
    }
    used.push(number);
    return number - 1;
  };
  const number = placeholder(token);
  if (number !== undefined) {
    const index = take(number);
    return (tokens) => tokens[index]!;
  }
  if (!token.startsWith("{{") || !token.endsWith("}}")) return token;
  const [, name, digits] = (rules === "stream" ? WITHOUT_WILDCARDS.exec(token) : null) ?? [];
  if (name !== undefined && Number(digits) <= MAX_INT32) {
    const bound = Math.max(1, Number(digits));
    const isRandom = name.toLowerCase() === "random";
    return (_, subject, random) => String(isRandom ? random(bound) : fnv1a(subject) % bound);
  }
  const call = /^\{\{\s*(\w+)\s*\((.*)\)\s*\}\}$/.exec(token);
  const make = FUNCTIONS.get(call?.[1]?.toLowerCase() ?? "");
  if (call?.[1]?.toLowerCase() === "wildcard" && call[2]?.includes(",")) {
    throw new BadTransform(`${BAD}: too many arguments passed to the function in ${token}`);
  }
  if (make === undefined || (make.rules ?? rules) !== rules) {
    throw new BadTransform(`${BAD}: unknown function in ${token}`);
  }
  // `trim` would also remove the byte 0xa0, with which a character such as `à` ends.
  const texts = call![2]!.split(",").map((text) => text.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, ""));
  const bad = (why: string): never => {
    throw new BadTransform(`${BAD}: ${why} in ${token}`);
  };
  if (!make.isList && texts.length > 2) bad("too many arguments passed to the function");
  const text = (index: number) => texts[index] || bad("not enough arguments passed to the function");
  const whole = (index: number, least = -Infinity): number => {
    const number = /^[-+]?\d{1,10}$/.test(text(index)) ? Number(texts[index]) : NaN;
    return number >= least && number <= MAX_INT32 ? number : bad("function argument is invalid or in the wrong format");
  };
  return make.of({ count: texts.length, text, whole, wildcard: (index) => take(whole(index)) });
}

/** The arguments of a function. Each accessor throws BadTransform for a missing or invalid argument. */
interface Arguments {
  readonly count: number;
  text(index: number): string;
  whole(index: number, least?: number): number;
  /** The index of the wildcard that an argument names by its number. */
  wildcard(index: number): number;
}

/** A function whose arguments are a wildcard and a number. */
function ofToken(make: (token: string, size: number) => string): (given: Arguments) => Part {
  return (given) => {
    const index = given.wildcard(0);
    const size = given.whole(1);
    return (tokens) => {
      const token = tokens[index]!;
      return size > 0 && size < token.length ? make(token, size) : token;
    };
  };
}

function split(given: Arguments): Part {
  const index = given.wildcard(0);
  const delimiter = given.text(1);
  return (tokens) => tokens[index]!.split(delimiter).filter((part) => part !== "").join(".");
}

function partition(given: Arguments): Part {
  const partitions = Math.max(1, given.whole(0, 0));
  const indexes = [given.wildcard(1)];
  for (let i = 2; i < given.count; i++) indexes.push(given.wildcard(i));
  return (tokens) => String(fnv1a(indexes.map((index) => tokens[index]).join("")) % partitions);
}

/** A valid call is {@link WITHOUT_WILDCARDS}, so this only names what is wrong. */
function invalidRandom(given: Arguments): never {
  given.whole(0, 0);
  throw new BadTransform(`${BAD}: random takes one argument`);
}

/** The functions of destinations, by their names in lower case. */
const FUNCTIONS = new Map<
  string,
  { readonly of: (given: Arguments) => Part; readonly isList?: true; readonly rules?: TransformRules }
>([
  ["left", { of: ofToken((token, size) => token.slice(0, size)), rules: "stream" }],
  ["right", { of: ofToken((token, size) => token.slice(-size)), rules: "stream" }],
  ["partition", { of: partition, isList: true }],
  ["random", { of: invalidRandom, rules: "stream" }],
  ["split", { of: split }],
  ["splitfromleft", { of: ofToken((token, at) => `${token.slice(0, at)}.${token.slice(at)}`) }],
  ["splitfromright", { of: ofToken((token, at) => `${token.slice(0, -at)}.${token.slice(-at)}`) }],
  ["slicefromleft", { of: ofToken((token, size) => slices(token, 0, size)) }],
  ["slicefromright", { of: ofToken((token, size) => slices(token, token.length % size, size)) }],
]);

/** Splits a token into its first `head` characters and then slices of `size`. */
function slices(token: string, head: number, size: number): string {
  const pieces = head > 0 ? [token.slice(0, head)] : [];
  for (let at = head; at < token.length; at += size) pieces.push(token.slice(at, at + size));
  return pieces.join(".");
}

/**
 * Channel limits and their inheritance: the limits of a channel follow from the global limits and from those of names
 * and patterns.
 */
import { goDuration } from "./measures.ts";
import type { SetLimits } from "./operations/operations.ts";
import { hasWildcard, isChannelName, isChannelPattern } from "./subjects/subjects.ts";
import type { Millis, Nanos } from "./units.ts";

/** Limits on the redelivery of unacknowledged messages. An absent field means the Go server's behaviour. */
export interface DeliveryLimits {
  /** The total number of deliveries. Absent: unlimited. */
  readonly maxDeliver?: number;
  /** The ack wait of each delivery in turn; the last one repeats. Absent: the subscription's ack wait. */
  readonly backoff?: readonly Millis[];
  /** The channel that receives messages that reach `maxDeliver`. Absent: none. */
  readonly deadLetter?: string;
}

/** Limits of one channel after inheritance, as the machine applies them. 0 means unlimited. */
export interface ChannelLimits extends DeliveryLimits {
  readonly maxSubscriptions: number;
  readonly maxMessages: number;
  readonly maxBytes: number;
  readonly maxAge: Nanos;
  readonly maxInactivity: Nanos;
}

/** The configured limits: global ones, and overrides per name or pattern. */
export interface ConfiguredLimits extends ChannelLimits {
  /** The maximum number of channels; 0 means unlimited. */
  readonly maxChannels: number;
  /**
   * Overrides per name or pattern. A missing or zero field inherits. A negative value, an empty backoff list and an
   * empty channel name remove the limit.
   */
  readonly channels: ReadonlyMap<string, Partial<ChannelLimits>>;
}

/** Limits after inheritance; what the `set limits` operation carries. */
export type ResolvedLimits = Pick<SetLimits, "maxChannels" | "channels">;

/** No limits. */
export const UNLIMITED: ChannelLimits = {
  maxSubscriptions: 0,
  maxMessages: 0,
  maxBytes: 0,
  maxAge: 0n,
  maxInactivity: 0n,
};

/** The Go server's defaults. */
export const DEFAULT_LIMITS: ResolvedLimits = {
  maxChannels: 100,
  channels: [{ ...UNLIMITED, pattern: ">", maxSubscriptions: 1000, maxMessages: 1_000_000, maxBytes: 1_024_000_000 }],
};

/** Returns why these limits are invalid, in the Go server's words, or `undefined` if they are valid. */
export function refusalOfLimits(limits: ConfiguredLimits): string | undefined {
  const counts: readonly [string, number | bigint, string][] = [
    ["channels", limits.maxChannels, `${limits.maxChannels}`],
    ["subscriptions", limits.maxSubscriptions, `${limits.maxSubscriptions}`],
    ["messages", limits.maxMessages, `${limits.maxMessages}`],
    ["bytes", limits.maxBytes, `${limits.maxBytes}`],
    ["age", limits.maxAge, goDuration(limits.maxAge)],
    ["inactivity", limits.maxInactivity, goDuration(limits.maxInactivity)],
  ];
  for (const [name, value, shown] of counts) {
    if (value < 0) return `max ${name} limit cannot be negative (${shown})`;
  }
  let literals = 0;
  for (const name of limits.channels.keys()) {
    if (!isChannelPattern(name)) return `invalid channel name "${name}"`;
    if (!hasWildcard(name)) literals++;
  }
  if (limits.maxChannels > 0 && literals > limits.maxChannels) {
    return `too many channels defined (${literals}). The max channels limit is set to ${limits.maxChannels}`;
  }
  return refusalOfDeadLetter(limits);
}

/** Dead-letter channels must not form a cycle. */
function refusalOfDeadLetter(limits: ConfiguredLimits): string | undefined {
  const targets = [limits, ...limits.channels.values()].flatMap(({ deadLetter = "" }) => deadLetter || []);
  const wrong = targets.find((name) => !isChannelName(name));
  if (wrong !== undefined) return `dead_letter: ${JSON.stringify(wrong)} is no name of a channel`;
  if (targets.length === 0) return undefined;
  const resolved = resolveLimits(limits);
  for (const start of targets) {
    const way = [start];
    for (let next = deadLetterOf(start, resolved); next !== undefined; next = deadLetterOf(next, resolved)) {
      way.push(next);
      if (way.indexOf(next) === way.length - 1) continue;
      const circle = way.map((name) => JSON.stringify(name)).join(" → ");
      return `dead_letter goes in a circle: ${circle}. Give one of these channels max_deliver: 0`;
    }
  }
  return undefined;
}

/** Returns the dead-letter channel of `name`, if any. A channel is never its own dead-letter channel. */
export function deadLetterOf(name: string, limits: ResolvedLimits): string | undefined {
  const { maxDeliver, deadLetter } = limitsOf(name, limits);
  return maxDeliver === undefined || deadLetter === name ? undefined : deadLetter;
}

/** A node of the tree of patterns: one token. */
interface Level {
  readonly children: Map<string, Level>;
  entry: string | undefined;
}

function newLevel(): Level {
  return { children: new Map(), entry: undefined };
}

function treeOf(patterns: Iterable<string>): Level {
  const root = newLevel();
  for (const pattern of patterns) {
    let level = root;
    for (const token of pattern.split(".")) {
      let child = level.children.get(token);
      if (child === undefined) level.children.set(token, child = newLevel());
      level = child;
    }
    level.entry = pattern;
  }
  return root;
}

/** The patterns that apply to `name`, widest first: each inherits from the one before. */
function matching(root: Level, name: string): string[] {
  const found: string[] = [];
  walk(root, name.split("."), 0, found);
  return found;
}

/** The patterns among `patterns` that `name`, itself one of them, inherits from, widest first. */
export function widerPatterns(name: string, patterns: readonly string[]): string[] {
  return matching(treeOf(patterns), name).filter((each) => each !== name);
}

function walk(start: Level, tokens: readonly string[], from: number, found: string[]): void {
  let level = start;
  for (let i = from; i < tokens.length; i++) {
    const all = level.children.get(">")?.entry;
    if (all !== undefined) found.push(all);
    const star = level.children.get("*");
    const isLast = i === tokens.length - 1;
    if (star !== undefined) {
      if (!isLast) walk(star, tokens, i + 1, found);
      else if (star.entry !== undefined) found.push(star.entry);
    }
    const token = tokens[i]!;
    const next = token === "*" || token === ">" ? undefined : level.children.get(token);
    if (next === undefined) return;
    if (isLast && next.entry !== undefined) found.push(next.entry);
    level = next;
  }
}

/** Returns all patterns in inheritance order: at each level `>`, then `*` and its subtree, then literal tokens. */
function inOrder(level: Level, found: string[] = []): string[] {
  if (level.entry !== undefined) found.push(level.entry);
  const all = level.children.get(">");
  const star = level.children.get("*");
  if (all !== undefined) inOrder(all, found);
  if (star !== undefined) inOrder(star, found);
  for (const [token, child] of level.children) if (token !== ">" && token !== "*") inOrder(child, found);
  return found;
}

/** Resolves inheritance. The result lists `>` first, and each entry is complete without its parents. */
export function resolveLimits(limits: ConfiguredLimits): ResolvedLimits {
  const root = treeOf(limits.channels.keys());
  const resolved = new Map<string, ChannelLimits>();
  for (const pattern of inOrder(root)) {
    let parent: ChannelLimits = limits;
    for (const name of matching(root, pattern)) {
      const known = resolved.get(name);
      if (known === undefined) resolved.set(name, parent = inherit(limits.channels.get(name)!, parent));
      else parent = known;
    }
  }
  const global = inherit({}, limits);
  const all = resolved.get(">") ?? global;
  resolved.delete(">");
  const channels = [{ pattern: ">", ...all }];
  for (const [pattern, each] of resolved) channels.push({ pattern, ...each });
  return { maxChannels: limits.maxChannels, channels };
}

function inherit(own: Partial<ChannelLimits>, parent: ChannelLimits): ChannelLimits {
  return {
    maxSubscriptions: inheritCount(own.maxSubscriptions, parent.maxSubscriptions),
    maxMessages: inheritCount(own.maxMessages, parent.maxMessages),
    maxBytes: inheritCount(own.maxBytes, parent.maxBytes),
    maxAge: inheritNanos(own.maxAge, parent.maxAge),
    maxInactivity: inheritNanos(own.maxInactivity, parent.maxInactivity),
    ...deliveryLimits({
      maxDeliver: inheritCount(own.maxDeliver, parent.maxDeliver ?? 0),
      backoff: own.backoff ?? parent.backoff ?? [],
      deadLetter: own.deadLetter ?? parent.deadLetter ?? "",
    }),
  };
}

/** Converts limits from their serialized form, in which every field is present. */
export function limitsFrom<T extends Required<ChannelLimits>>(
  { maxDeliver, backoff, deadLetter, ...limits }: T,
): Omit<T, keyof DeliveryLimits> & DeliveryLimits {
  return { ...limits, ...deliveryLimits({ maxDeliver, backoff, deadLetter }) };
}

/** Converts limits to their serialized form, in which every field is present. */
export function limitsWritten<T extends ChannelLimits>(limits: T) {
  return { ...limits, maxDeliver: 0, deadLetter: "", ...limits, backoff: [...limits.backoff ?? []] };
}

/** Omits the fields that are zero or empty. */
export function deliveryLimits({ maxDeliver, backoff, deadLetter }: Required<DeliveryLimits>): DeliveryLimits {
  return {
    ...(maxDeliver > 0 ? { maxDeliver } : {}),
    ...(backoff.length > 0 ? { backoff } : {}),
    ...(deadLetter === "" ? {} : { deadLetter }),
  };
}

function inheritCount(own: number | undefined, parent: number): number {
  return own === undefined || own === 0 ? parent : Math.max(0, own);
}

function inheritNanos(own: Nanos | undefined, parent: Nanos): Nanos {
  return own === undefined || own === 0n ? parent : own < 0n ? 0n : own;
}

/**
 * Returns a function that looks up a channel's limits: those of the narrowest matching pattern. Reuse it for many
 * names.
 */
export function limitsLookup({ channels }: ResolvedLimits): (name: string) => ChannelLimits {
  const first = channels[0];
  if (channels.length === 1 && first !== undefined && first.pattern === ">") return () => first;
  const byPattern = new Map(channels.map((each) => [each.pattern, each]));
  const root = treeOf(byPattern.keys());
  return (name) => byPattern.get(matching(root, name).at(-1) ?? "") ?? UNLIMITED;
}

/** Caches the lookup per set of limits, because many channels are looked up in the same set. */
const lookups = new WeakMap<ResolvedLimits["channels"], (name: string) => ChannelLimits>();

/** The limits of the channel `name`. */
export function limitsOf(name: string, limits: ResolvedLimits): ChannelLimits {
  let lookup = lookups.get(limits.channels);
  if (lookup === undefined) lookups.set(limits.channels, lookup = limitsLookup(limits));
  return lookup(name);
}

export function areSameLimits(a: ResolvedLimits, b: ResolvedLimits): boolean {
  const text = ({ maxChannels, channels }: ResolvedLimits) =>
    [
      maxChannels,
      ...channels.map((each) =>
        [
          each.pattern,
          ...[each.maxSubscriptions, each.maxMessages, each.maxBytes, each.maxAge, each.maxInactivity],
          ...[each.maxDeliver, each.backoff?.join(), each.deadLetter],
        ].join(" ")
      ),
    ].join();
  return text(a) === text(b);
}

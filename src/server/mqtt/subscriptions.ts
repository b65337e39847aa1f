/** The subscriptions of an account, and the choice of a message's recipients. */
import type { Cancel } from "../../ports/clock.ts";
import type { AccountTap } from "../../ports/mqtt.ts";
import type { Evictable, EvictableMemory } from "../../protocol/evictable_memory.ts";
import { isHiddenFrom, type MqttMessage, natsPatternsOf, type Qos } from "../../protocol/mqtt/mod.ts";
import { SubjectMap } from "../../protocol/subjects/subject_map.ts";
import { tokenCount } from "../../protocol/subjects/subjects.ts";
import type { Entry } from "./records.ts";
import type { Rights } from "./rights.ts";
import type { Session, Subscription } from "./session.ts";

/** The memory for cached matches, and what one takes besides its subject and its nodes. */
const CACHE_BYTES = 1024 * 1024;
const CACHED_BYTES = 200;
/** What a subscription and a pattern take in memory, and each level of a pattern in the tries here and in NATS. */
const SUBSCRIPTION_MEMORY = 768;
const PATTERN_MEMORY = 1_024;
const LEVEL_MEMORY = 256;
/** It is never written to. */
const NO_IDENTIFIERS: number[] = [];

export interface Recipient extends Entry {
  readonly session: Session;
  readonly group: string;
  /** Whether a matching subscription has yet to get retained messages. */
  readonly isOwed?: boolean;
}

/** While the subscriptions of its session are merged. */
interface NewRecipient extends Recipient {
  readonly identifiers: number[];
}

/** The subscriptions with one pattern. */
interface Node {
  readonly pattern: string;
  readonly plain: Set<Subscription>;
  /** The members of each shared subscription, the least recently chosen first. Most patterns have none. */
  groups: Map<string, Set<Subscription>> | undefined;
  /** The number of subscriptions whose session has a connection. Only those get the messages of NATS clients. */
  online: number;
  stopListening: readonly Cancel[];
}

export class Subscriptions implements Evictable {
  count = 0;
  sharedCount = 0;
  /** How many shared subscriptions have got their first member. */
  groupsBegun = 0;
  /** Their estimated memory. */
  bytes = 0;
  readonly #tap: Pick<AccountTap, "listen">;
  readonly #rights: Rights;
  readonly #nodes = new Map<string, Node>();
  readonly #trie = new SubjectMap<Node>();
  readonly #groupNumbers = new WeakMap<Set<Subscription>, number>();
  readonly #cache = new Map<string, readonly Node[]>();
  #cachedBytes = 0;
  /** The subscriptions of bridges. */
  #bridgeCount = 0;
  #memory: EvictableMemory | undefined;

  constructor(tap: Pick<AccountTap, "listen">, rights: Rights, memory?: EvictableMemory) {
    this.#memory = memory;
    this.#rights = rights;
    this.#tap = tap;
  }

  /** Returns the subscription that it replaces. */
  add(subscription: Subscription): Subscription | undefined {
    const { session, filter, pattern, group } = subscription;
    const replaced = session.subscriptions.get(filter);
    const node = this.#nodeOf(pattern);
    if (group !== "" && !node.groups?.has(group)) {
      const members = new Set<Subscription>();
      (node.groups ??= new Map()).set(group, members);
      this.#groupNumbers.set(members, ++this.groupsBegun);
    }
    (node.groups?.get(group) ?? node.plain).add(subscription);
    if (isOnline(session)) this.#countOnline(node, 1);
    if (session.record.bridge !== undefined) this.#bridgeCount++;
    this.count++;
    if (group !== "") this.sharedCount++;
    this.bytes += ownMemoryOf(filter);
    if (replaced !== undefined) this.remove(replaced);
    session.subscriptions.set(filter, subscription);
    return replaced;
  }

  remove(subscription: Subscription): void {
    const { session, filter, pattern, group } = subscription;
    const node = this.#nodeOf(pattern);
    const members = node.groups?.get(group) ?? node.plain;
    members.delete(subscription);
    if (members.size === 0) node.groups?.delete(group);
    if (isOnline(session)) this.#countOnline(node, -1);
    if (session.record.bridge !== undefined) this.#bridgeCount--;
    session.subscriptions.delete(filter);
    this.count--;
    if (group !== "") this.sharedCount--;
    this.bytes -= ownMemoryOf(filter);
    if (node.plain.size + (node.groups?.size ?? 0) > 0) return;
    this.#nodes.delete(pattern);
    this.#trie.delete(pattern);
    this.bytes -= patternMemoryOf(pattern);
    this.evictOldest();
  }

  /** Called when a session gains (1) or loses (-1) its peer. */
  countOnline(session: Session, by: 1 | -1): void {
    if (session.record.bridge !== undefined) return;
    for (const { pattern } of session.subscriptions.values()) this.#countOnline(this.#nodeOf(pattern), by);
  }

  /**
   * Returns one recipient per session for its own subscriptions, with their highest QoS, and one per shared subscription.
   * A recipient with QoS 0 has a connection.
   */
  recipientsOf(message: MqttMessage, publisherId: string | undefined): Recipient[] {
    const nodes = this.#match(message.subject);
    const recipients: NewRecipient[] = [];
    const places = nodes.length > 1 ? new Map<Session, number>() : undefined;
    for (const { plain, groups } of nodes) {
      for (const subscription of plain) {
        const { session, noLocal } = subscription;
        if (noLocal && session.record.clientId === publisherId) continue;
        if (this.#rights.accessOf(subscription, message.subject) === "denied") continue;
        const plainly = recipientOf(subscription, message);
        const recipient = subscription.owed === undefined ? plainly : { ...plainly, isOwed: true };
        const place = places?.get(session) ?? recipients.length;
        const earlier = recipients[place];
        places?.set(session, place);
        recipients[place] = earlier === undefined ? recipient : merged(earlier, recipient);
      }
      if (groups === undefined) continue;
      for (const members of groups.values()) {
        const member = choose(members, message, this.#rights, false);
        if (member !== undefined) recipients.push(recipientOf(member, message));
      }
    }
    return recipients.every(isReachable) ? recipients : recipients.filter(isReachable);
  }

  /** Returns the bridges among {@link recipientsOf}. */
  bridgesOf(message: MqttMessage, publisherId: string | undefined): Recipient[] {
    const recipients: Recipient[] = [];
    for (const { plain } of this.#bridgeCount === 0 ? [] : this.#match(message.subject)) {
      for (const subscription of plain) {
        const { session, session: { record } } = subscription;
        const isNew = record.bridge !== undefined && !recipients.some((each) => each.session === session);
        if (isNew && record.clientId !== publisherId) recipients.push(recipientOf(subscription, message));
      }
    }
    return recipients;
  }

  /** Chooses another member of a shared subscription for a message that was queued for one that has left, or that may not read it. */
  successorIn(
    { pattern, group }: Pick<Subscription, "pattern" | "group">,
    message: MqttMessage,
    mustBePermitted = false,
  ): Recipient | undefined {
    const members = this.#nodes.get(pattern)?.groups?.get(group);
    const member = members && choose(members, message, this.#rights, mustBePermitted);
    return member && recipientOf(member, message);
  }

  /** Returns {@link groupsBegun} as of the shared subscription's beginning; Infinity if it has no member. */
  numberOf({ pattern, group }: Pick<Subscription, "pattern" | "group">): number {
    const members = this.#nodes.get(pattern)?.groups?.get(group);
    return (members && this.#groupNumbers.get(members)) ?? Infinity;
  }

  #nodeOf(pattern: string): Node {
    const known = this.#nodes.get(pattern);
    if (known !== undefined) return known;
    const node = { pattern, plain: new Set<Subscription>(), groups: undefined, online: 0, stopListening: [] };
    this.#nodes.set(pattern, node);
    this.#trie.set(pattern, node);
    this.bytes += patternMemoryOf(pattern);
    this.evictOldest();
    return node;
  }

  close(): void {
    this.evictOldest();
    this.#memory = undefined;
  }

  /** Empties the cache of matches. */
  evictOldest(): void {
    if (this.#cachedBytes > 0) this.#cache.clear();
    this.#cachedBytes = 0;
    this.#memory?.set(this, 0);
  }

  #countOnline(node: Node, by: 1 | -1): void {
    node.online += by;
    if (node.online === 0) node.stopListening.forEach((stop) => stop());
    else if (node.online === 1 && by === 1) {
      node.stopListening = natsPatternsOf(node.pattern).map((pattern) => this.#tap.listen(pattern));
    }
  }

  #match(subject: string): readonly Node[] {
    const cached = this.#cache.get(subject);
    if (cached !== undefined) return cached;
    const nodes = new Set<Node>();
    // The second search finds the patterns whose final `>` stands for no level at all.
    for (const wanted of [subject, `${subject}.>`]) {
      this.#trie.findCovering(wanted, ({ pattern, value }) => !isHiddenFrom(pattern, subject) && !nodes.add(value));
    }
    if (this.#cachedBytes >= CACHE_BYTES) this.evictOldest();
    this.#memory?.trim();
    const list = [...nodes];
    this.#cachedBytes += CACHED_BYTES + subject.length + 8 * list.length;
    this.#memory?.set(this, this.#cachedBytes);
    this.#cache.set(subject, list);
    return list;
  }
}

/** Returns the most that a new subscription takes in memory. */
export function memoryOf({ filter, pattern }: Pick<Subscription, "filter" | "pattern">): number {
  return ownMemoryOf(filter) + patternMemoryOf(pattern);
}

function ownMemoryOf(filter: string): number {
  return SUBSCRIPTION_MEMORY + 6 * filter.length;
}

function patternMemoryOf(pattern: string): number {
  return PATTERN_MEMORY + LEVEL_MEMORY * tokenCount(pattern);
}

export function recipientOf(subscription: Subscription, message: MqttMessage): NewRecipient {
  const { session, group, filter, identifier, retainAsPublished } = subscription;
  return {
    session,
    group,
    // A bridge queues every message.
    qos: session.record.bridge === undefined ? Math.min(subscription.qos, message.qos) as Qos : subscription.qos,
    retain: retainAsPublished && message.retain,
    identifiers: identifier === 0 ? NO_IDENTIFIERS : [identifier],
    shared: group === "" ? "" : filter,
  };
}

/** A bridge takes the messages of NATS clients also while it has no connection. */
function isOnline({ peer, record }: Session): boolean {
  return peer !== undefined || record.bridge !== undefined;
}

function isReachable({ qos, session }: Recipient): boolean {
  return qos > 0 || session.peer !== undefined;
}

/** The result takes over the identifiers of `a`, because a copy for each of many filters would take quadratic time. */
function merged(a: NewRecipient, b: NewRecipient): NewRecipient {
  const qos = Math.max(a.qos, b.qos) as Qos;
  const identifiers = a.identifiers.length === 0 ? b.identifiers : a.identifiers;
  if (identifiers !== b.identifiers) identifiers.push(...b.identifiers);
  const isOwed = a.isOwed === true || b.isOwed === true;
  return {
    session: a.session,
    group: a.group,
    qos,
    retain: a.retain || b.retain,
    identifiers,
    shared: a.shared,
    isOwed,
  };
}

/** Takes turns among the connected members that keep up. Without one, the member with the shortest queue is chosen. */
function choose(
  members: Set<Subscription>,
  message: MqttMessage,
  rights: Rights,
  mustBePermitted: boolean,
): Subscription | undefined {
  const loadOf = ({ session: { peer, queue } }: Subscription) =>
    peer === undefined ? Number.MAX_SAFE_INTEGER / 2 + queue.count : Math.max(0, queue.count + 1 - peer.window);
  let best: Subscription | undefined;
  let doubtful: Subscription | undefined;
  for (const member of members) {
    if (member.session.peer === undefined && Math.min(member.qos, message.qos) === 0) continue;
    const access = rights.accessOf(member, message.subject);
    if (access === "doubtful" && !mustBePermitted) doubtful ??= member;
    if (access !== "permitted") continue;
    if (best === undefined || loadOf(member) < loadOf(best)) best = member;
    if (loadOf(best) === 0) break;
  }
  best ??= doubtful;
  if (best !== undefined && members.delete(best)) members.add(best);
  return best;
}

/**
 * Finds the interest in a subject, with a trie of tokens. The cost of a match depends on the subject's depth and the
 * wildcards on its path, not on other subscriptions. A result is a flat copy, so it is unaffected by later changes; the
 * caller checks that each subscription is still active.
 */
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import { tokenCount } from "../../../protocol/subjects/subjects.ts";
import type { Interest, RemoteInterest } from "./interest.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";

/** The shared empty list. It is never written to. */
const nobody: Interest[] = [];

/** The interests in one pattern and one queue group (or none). */
class Lists {
  readonly node: Node;
  readonly queue: ByteText | undefined;
  locals: Interest[] = nobody;
  remotes: Interest[] = nobody;

  constructor(node: Node, queue: ByteText | undefined) {
    this.node = node;
    this.queue = queue;
  }
}

/** Where an interest is kept. */
export type Place = Lists;

class Node {
  readonly parent: Node | undefined;
  readonly token: string;
  /** The only literal child, until there is a second. A map would cost more memory than the rest of the node. */
  only: Node | undefined = undefined;
  children: Map<string, Node> | undefined = undefined;
  /** The child for `*`. */
  star: Node | undefined = undefined;
  /** The child for `>`. */
  rest: Node | undefined = undefined;
  plain: Lists | undefined = undefined;
  groups: Map<string, Lists> | undefined = undefined;
  /** Whether it waits to be pruned. */
  idle = false;

  constructor(parent: Node | undefined, token: string) {
    this.parent = parent;
    this.token = token;
  }

  get empty(): boolean {
    return this.plain === undefined && this.groups === undefined && this.only === undefined &&
      this.children === undefined && this.star === undefined && this.rest === undefined;
  }

  pushChildren(nodes: Node[]): void {
    if (this.only !== undefined) nodes.push(this.only);
    this.children?.forEach((child) => nodes.push(child));
    if (this.star !== undefined) nodes.push(this.star);
    if (this.rest !== undefined) nodes.push(this.rest);
  }
}

/** One queue group's members for one subject, from all the patterns that match it. */
export interface MatchedGroup<Local, Remote> {
  readonly name: string;
  readonly locals: Local[];
  readonly remotes: Remote[];
  /** Sum of the weights of `remotes`. */
  remoteWeight: number;
  /** The members that are used only if no nearer one can take a message; `undefined` if there are none. */
  far: Remote[] | undefined;
}

/** The interest in one subject. The object is shared and must not be changed. */
export interface Match<Local, Remote> {
  readonly locals: readonly Local[];
  readonly remotes: readonly Remote[];
  readonly groups: readonly MatchedGroup<Local, Remote>[];
  /** Whether the result is the same for any last token, because no pattern on the path names one. */
  readonly anyLastToken: boolean;
  /** Every valid subject that continues this many characters has the same result. Infinity if the whole subject counts. */
  readonly prefixLength: number;
}

interface MatchInProgress<Local, Remote> {
  locals: Local[];
  remotes: Remote[];
  groups: MatchedGroup<Local, Remote>[];
  anyLastToken: boolean;
  prefixLength: number;
  groupsByName: Map<string, MatchedGroup<Local, Remote>> | undefined;
}

/** Version counters by the first token, so that churn of inboxes leaves results for other subjects valid. */
const VERSION_SLOTS = 256;
/** The number of empty nodes that are kept for reuse. Repeatedly deleting and adding one key of a large map is slow. */
const MAX_IDLE_NODES = 256;
/** The nodes of a longer subject are not kept, because they can be many. */
const MAX_IDLE_LENGTH = 128;
/** What a node, and an interest besides its texts, take in memory. */
const NODE_BYTES = 112;
const INTEREST_BYTES = 320;

/** For the log, if {@link SubjectTree.hasSpaceFor} denies a subscription. */
export const NO_MEMORY_TO_SUBSCRIBE =
  "the subscriptions have reached their memory limit: remove some, or give the server more memory";

export class SubjectTree<Local extends Interest, Route> {
  readonly #root = new Node(undefined, "");
  readonly #versions = new Int32Array(VERSION_SLOTS);
  #wildVersion = 0;
  readonly #idle: Node[] = [];
  #nextIdle = 0;
  #locals = 0;
  #remotes = 0;
  #inserts = 0;
  #removes = 0;
  #matches = 0;
  #bytes = 0;
  readonly #memory: MemoryBudget | undefined;

  constructor(memory?: MemoryBudget) {
    this.#memory = memory;
  }

  /** The number of local interests. */
  get localCount(): number {
    return this.#locals;
  }
  /** The number of remote interests. */
  get remoteCount(): number {
    return this.#remotes;
  }
  get insertCount(): number {
    return this.#inserts;
  }
  get removeCount(): number {
    return this.#removes;
  }
  /** How often the trie was walked. */
  get matchCount(): number {
    return this.#matches;
  }

  /** Whether the tree would take at most `limit` bytes with another interest in the subject, and the budget admits that. */
  hasSpaceFor(subject: ByteText, limit: number): boolean {
    const bytes = INTEREST_BYTES + subject.length + NODE_BYTES * tokenCount(subject);
    return this.#bytes + bytes <= limit && this.#memory?.admitsSubscription(bytes) !== false;
  }

  #count(bytes: number): void {
    this.#bytes += bytes;
    this.#memory?.hold("subscriptions", bytes);
  }

  /** Returns the slot whose version validates cached results for this subject. */
  slotOf(subject: string): number {
    let hash = 7;
    for (let i = 0; i < subject.length; i++) {
      const code = subject.charCodeAt(i);
      if (code === 46) break;
      hash = (Math.imul(hash, 31) + code) | 0;
    }
    return hash & (VERSION_SLOTS - 1);
  }

  /** As {@link slotOf}, for the subject `buffer[start, end)`. */
  slotAt(buffer: Uint8Array, start: number, end: number): number {
    let hash = 7;
    for (let i = start; i < end && buffer[i] !== 46; i++) hash = (Math.imul(hash, 31) + buffer[i]!) | 0;
    return hash & (VERSION_SLOTS - 1);
  }

  /** Changes whenever a result for a subject of this slot may have changed. */
  version(slot: number): number {
    return (this.#versions[slot]! + this.#wildVersion) | 0;
  }

  /** Adds a local interest. The subject must pass `validSubject`. */
  insert(interest: Local): void {
    this.#put(interest);
    this.#locals++;
  }

  /** Adds another server's interest. */
  insertRemote(interest: RemoteInterest<Route>): void {
    this.#put(interest);
    this.#remotes++;
  }

  /** Changes how many members a remote queue group has. */
  setWeight(interest: RemoteInterest<Route>, weight: number): void {
    interest.weight = weight;
    this.#changed(interest.subject);
  }

  /** Removes an interest in constant time. Idempotent. */
  remove(interest: Interest): void {
    const lists = interest.place;
    if (lists === undefined) return;
    const list = interest.remote ? lists.remotes : lists.locals;
    const last = list.pop()!;
    if (last !== interest) {
      list[interest.index] = last;
      last.index = interest.index;
    }
    interest.place = undefined;
    if (interest.remote) this.#remotes--;
    else this.#locals--;
    this.#removes++;
    this.#count(-bytesOf(interest));
    this.#changed(interest.subject);
    if (lists.locals.length > 0 || lists.remotes.length > 0) return;
    const node = lists.node;
    if (lists.queue === undefined) node.plain = undefined;
    else if (node.groups!.delete(lists.queue) && node.groups!.size === 0) node.groups = undefined;
    if (!node.empty || node.idle) return;
    if (interest.subject.length > MAX_IDLE_LENGTH) this.#count(-NODE_BYTES * prune(node));
    else this.#pruneLater(node);
  }

  #pruneLater(node: Node): void {
    const oldest = this.#idle[this.#nextIdle];
    this.#idle[this.#nextIdle] = node;
    this.#nextIdle = (this.#nextIdle + 1) % MAX_IDLE_NODES;
    node.idle = true;
    if (oldest === undefined) return;
    oldest.idle = false;
    this.#count(-NODE_BYTES * prune(oldest));
  }

  /**
   * All interests whose subject matches the published `subject`, which is taken literally. An invalid subject matches none.
   */
  match(subject: ByteText): Match<Local, RemoteInterest<Route>> {
    this.#matches++;
    const found: MatchInProgress<Local, RemoteInterest<Route>> = {
      locals: [],
      remotes: [],
      groups: [],
      anyLastToken: false,
      prefixLength: Infinity,
      groupsByName: undefined,
    };
    if (!validLiteral(subject)) return found;
    found.anyLastToken = true;
    found.prefixLength = 0;
    walk(this.#root, subject, found);
    found.groupsByName = undefined;
    return found;
  }

  /** Calls `visit` for every interest, local and remote. */
  forEach(visit: (interest: Interest) => void): void {
    const visitLists = ({ locals, remotes }: Lists) => {
      locals.forEach(visit);
      remotes.forEach(visit);
    };
    const pending = [this.#root];
    for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
      if (node.plain !== undefined) visitLists(node.plain);
      node.groups?.forEach(visitLists);
      node.pushChildren(pending);
    }
  }

  /**
   * Yields each subject and queue group with interest. The tree may change during the iteration: new entries may be
   * missed, but those that exist throughout are not.
   */
  *places(): IterableIterator<{ subject: ByteText; queue: ByteText | undefined; place: Place }> {
    for (const place of this.lists()) {
      const first = place.locals[0] ?? place.remotes[0];
      if (first !== undefined) yield { subject: first.subject, queue: place.queue, place };
    }
  }

  /** Yields the lists of each subject and queue group. The tree may change meanwhile, as with {@link places}. */
  *lists(): IterableIterator<Lists> {
    const pending = [this.#root];
    for (let node = pending.pop(); node !== undefined; node = pending.pop()) {
      if (node.plain !== undefined) yield node.plain;
      if (node.groups !== undefined) { for (const lists of node.groups.values()) yield lists; }
      node.pushChildren(pending);
    }
  }

  #put(interest: Interest): void {
    const node = this.#findOrMake(interest.subject);
    const lists = interest.queue === undefined ? plainOf(node) : groupOf(node, interest.queue);
    const list = interest.remote ? lists.remotes : lists.locals;
    interest.place = lists;
    interest.index = list.length;
    if (list !== nobody) list.push(interest);
    else if (interest.remote) lists.remotes = [interest];
    else lists.locals = [interest];
    this.#inserts++;
    this.#count(bytesOf(interest));
    this.#changed(interest.subject);
  }

  #changed(subject: string): void {
    const first = subject.charCodeAt(0);
    const wild = (first === 42 || first === 62) && (subject.length === 1 || subject.charCodeAt(1) === 46);
    if (wild) this.#wildVersion = (this.#wildVersion + 1) | 0;
    else this.#versions[this.slotOf(subject)]!++;
  }

  #findOrMake(subject: string): Node {
    let node = this.#root;
    for (const token of subject.split(".")) {
      const known = token === "*" ? node.star : token === ">" ? node.rest : childOf(node, token);
      if (known === undefined) this.#count(NODE_BYTES);
      node = known ?? addChild(node, token);
    }
    return node;
  }
}

function bytesOf({ queue, textLength }: Interest): number {
  return (queue === undefined ? 1 : 2) * INTEREST_BYTES + textLength;
}

function plainOf(node: Node): Lists {
  return node.plain ??= new Lists(node, undefined);
}

function groupOf(node: Node, queue: ByteText): Lists {
  const groups = node.groups ??= new Map();
  let lists = groups.get(queue);
  if (lists === undefined) groups.set(queue, lists = new Lists(node, queue));
  return lists;
}

/**
 * Returns a map key for a token. The runtime hashes numeric strings so poorly that a large map of them degrades to a
 * list, so they get a prefix.
 */
function keyOf(token: string): string {
  const first = token.charCodeAt(0);
  return (first >= 48 && first <= 57) || first === 35 ? `#${token}` : token;
}

function childOf(node: Node, token: string): Node | undefined {
  const only = node.only;
  if (only !== undefined) return only.token === token ? only : undefined;
  return node.children?.get(keyOf(token));
}

function addChild(parent: Node, token: string): Node {
  const child = new Node(parent, token);
  if (token === "*") parent.star = child;
  else if (token === ">") parent.rest = child;
  else if (parent.children !== undefined) parent.children.set(keyOf(token), child);
  else if (parent.only === undefined) parent.only = child;
  else {
    parent.children = new Map([[keyOf(parent.only.token), parent.only], [keyOf(token), child]]);
    parent.only = undefined;
  }
  return child;
}

/** Returns the number of removed nodes. One that waits to be pruned stays until its turn. */
function prune(from: Node): number {
  let count = 0;
  for (let node = from; node.parent !== undefined && node.empty && !node.idle; count++) {
    const parent: Node = node.parent;
    if (parent.star === node) parent.star = undefined;
    else if (parent.only === node) parent.only = undefined;
    else if (parent.rest === node) parent.rest = undefined;
    else if (parent.children!.delete(keyOf(node.token)) && parent.children!.size === 0) parent.children = undefined;
    node = parent;
  }
  return count;
}

type Found<Local, Route> = MatchInProgress<Local, RemoteInterest<Route>>;

/** Visits `*` before a literal token. It does not recurse, because clients choose the depth. */
function walk<Local, Route>(root: Node, subject: string, found: Found<Local, Route>): void {
  let forks: [Node, number][] | undefined;
  // `at` is where the next token begins, and 0 after the last.
  for (let node = root, at = 0;;) {
    let next: Node | undefined;
    const hasLiterals = node.children !== undefined || node.only !== undefined;
    if (at === 0 && node !== root) collectMatches(node, found);
    else {
      if (node.rest !== undefined) collectMatches(node.rest, found);
      if (hasLiterals || node.star !== undefined) {
        const dot = subject.indexOf(".", at);
        found.prefixLength = Math.max(found.prefixLength, dot < 0 ? Infinity : dot + 1);
        if (dot < 0 && hasLiterals) found.anyLastToken = false;
        const literal = hasLiterals ? childOf(node, subject.slice(at, dot < 0 ? subject.length : dot)) : undefined;
        at = dot + 1;
        next = node.star ?? literal;
        if (literal !== undefined && literal !== next) (forks ??= []).push([literal, at]);
      }
    }
    if (next !== undefined) node = next;
    else {
      const fork = forks?.pop();
      if (fork === undefined) return;
      [node, at] = fork;
    }
  }
}

function collectMatches<Local, Route>(node: Node, found: Found<Local, Route>): void {
  if (node.plain !== undefined) {
    append(found.locals, node.plain.locals as unknown as Local[]);
    append(found.remotes, node.plain.remotes as RemoteInterest<Route>[]);
  }
  if (node.groups === undefined) return;
  // Names are unique within a node: only groups from other patterns can be the same.
  if (found.groups.length > 0) found.groupsByName ??= new Map(found.groups.map((group) => [group.name, group]));
  for (const [name, lists] of node.groups) {
    let group = found.groupsByName?.get(name);
    if (group === undefined) {
      found.groups.push(group = emptyGroup(name));
      found.groupsByName?.set(name, group);
    }
    append(group.locals, lists.locals as unknown as Local[]);
    for (const remote of lists.remotes as RemoteInterest<Route>[]) {
      if (remote.weight <= 0) continue;
      if (remote.isFar) (group.far ??= []).push(remote);
      else {
        group.remotes.push(remote);
        group.remoteWeight += remote.weight;
      }
    }
  }
}

function emptyGroup<Local, Remote>(name: string): MatchedGroup<Local, Remote> {
  return { name, locals: [], remotes: [], remoteWeight: 0, far: undefined };
}

function append<T>(target: T[], more: readonly T[]): void {
  for (let i = 0; i < more.length; i++) target.push(more[i]!);
}

/** Whether a subject has no empty token; wildcards are fine. */
export function validLiteral(subject: string): boolean {
  return subject.length > 0 && subject.charCodeAt(0) !== 46 && subject.charCodeAt(subject.length - 1) !== 46 &&
    !subject.includes("..");
}

/** Whether the text contains a character that separates arguments or lines in the NATS protocol. */
export function hasWhitespace(text: string): boolean {
  return /[ \t\r\n]/.test(text);
}

/** Whether a subject can be subscribed to: no whitespace, no empty token, and `>` alone only as the last token. */
export function validSubject(subject: string): boolean {
  if (!validLiteral(subject) || hasWhitespace(subject)) return false;
  return subject !== ">" ? !subject.startsWith(">.") && !subject.includes(".>.") : true;
}

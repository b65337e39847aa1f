/** Delivers one message to plain subscriptions, to one member of each queue group, and to other servers. */
import type { Match, MatchedGroup, NatsSubscription, RemoteInterest } from "../subjects/mod.ts";
import type { Message } from "../messages/message.ts";
import type { Random } from "../../../ports/random.ts";
import { type Origin, passes, type ServerLink } from "./server_link.ts";
import { WithheldMessages } from "./withheld_messages.ts";
import { isInboxAt } from "../../../protocol/provenance.ts";
import { isCommandSubject } from "../../../protocol/subjects/reserved_subjects.ts";

/** The interest in one subject of one account. */
export type Interested = Match<NatsSubscription, RemoteInterest<ServerLink>>;

type Group = MatchedGroup<NatsSubscription, RemoteInterest<ServerLink>>;

/** Withholds some messages from some of their recipients. */
export interface Guard {
  narrow(account: string, interested: Interested, message: Message, from?: Origin): Interested;
}

/** For a message with more queue groups, a search for each would take quadratic time. */
const SEARCHED_QUEUES = 16;

export class Delivery {
  /** Set in a cluster that stores the streams of several accounts. */
  guard: Guard | undefined;
  readonly withheld: WithheldMessages = new WithheldMessages();
  #randomState: number;
  /** The servers that the current message goes to, and the queue groups for each. */
  readonly #links: ServerLink[] = [];
  readonly #queues: string[][] = [];
  #linkCount = 0;

  constructor(random: Random) {
    this.#randomState = random.below(2 ** 32) | 1;
  }

  /** Delivers a message from a local client or bus. Returns whether it had any recipient, local or remote. */
  fromClient(account: string, matched: Interested, message: Message): boolean {
    if (message.isServerReply && isCommand(message)) return false;
    const interested = this.guard?.narrow(account, matched, message) ?? matched;
    let delivered = this.#toLocals(interested.locals, message);
    if ((interested.remotes.length === 0 && interested.groups.length === 0) || message.isClaimed) return delivered;
    this.#linkCount = 0;
    for (let i = 0; i < interested.remotes.length; i++) {
      const remote = interested.remotes[i]!;
      if (remote.active && !remote.route.closed) this.#link(remote.route);
    }
    for (let i = 0; i < interested.groups.length; i++) {
      if (this.#toGroup(interested.groups[i]!, message)) delivered = true;
    }
    return this.#sendOn(account, message) || delivered;
  }

  /**
   * Delivers a message from another server, locally and to the servers that it is forwarded to. Only the named queue
   * groups get it.
   */
  fromServer(
    from: Origin,
    account: string,
    matched: Interested,
    message: Message,
    queues: readonly string[],
  ): boolean {
    if (message.isServerReply && isCommand(message)) return false;
    const interested = this.guard?.narrow(account, matched, message, from) ?? matched;
    let delivered = this.#toLocals(interested.locals, message);
    const { remotes } = interested;
    if (remotes.length === 0 && queues.length === 0) return delivered;
    this.#linkCount = 0;
    for (let i = 0; i < remotes.length; i++) {
      const remote = remotes[i]!;
      if (passes(from, remote) && remote.active && !remote.route.closed) this.#link(remote.route);
    }
    const byName = queues.length > SEARCHED_QUEUES
      ? new Map(interested.groups.map((each) => [each.name, each]))
      : undefined;
    for (const name of queues) {
      const group = byName === undefined ? interested.groups.find((each) => each.name === name) : byName.get(name);
      if (group !== undefined && this.#toGroup(group, message, from)) delivered = true;
    }
    return this.#sendOn(account, message) || delivered;
  }

  /** Sends the message to the collected servers. Returns whether any accepted it. */
  #sendOn(account: string, message: Message): boolean {
    let isSent = false;
    for (let i = 0; i < this.#linkCount; i++) {
      if (this.pass(this.#links[i]!, account, message, this.#queues[i]!)) isSent = true;
    }
    return isSent;
  }

  /** Sends a message to another server. Returns `false` if it is not allowed there. */
  protected pass(link: ServerLink, account: string, message: Message, queues: readonly string[]): boolean {
    return link.send(account, message, queues);
  }

  /** Delivers a message to a local subscriber. Returns `false` if the subscriber declines it. */
  protected hand(subscription: NatsSubscription, message: Message): boolean {
    return subscription.target.deliver(subscription, message);
  }

  #toLocals(locals: readonly NatsSubscription[], message: Message): boolean {
    let delivered = false;
    for (let i = 0; i < locals.length; i++) {
      const subscription = locals[i]!;
      // The subscription may have ended since the match.
      if (subscription.place !== undefined && this.hand(subscription, message)) delivered = true;
    }
    return delivered;
  }

  /**
   * Chooses a member at random: a local member has weight 1, and a server of the cluster the number of its members.
   * Members beyond a leaf connection are used only if no other can take the message.
   */
  #toGroup(group: Group, message: Message, from?: Origin): boolean {
    const { remotes, far } = group;
    const local = group.locals.length;
    const total = local + (from === undefined || from.relation === "leaf" ? group.remoteWeight : 0);
    const start = total <= 1 ? 0 : this.#below(total);
    const isNear = start < local
      ? this.#toMember(group.locals, start, message) || this.#toServer(group, remotes, 0, message, from)
      : this.#toServer(group, remotes, start - local, message, from) || this.#toMember(group.locals, 0, message);
    if (isNear || far === undefined) return isNear;
    const weight = far.reduce((sum, remote) => sum + remote.weight, 0);
    return this.#toServer(group, far, this.#below(weight), message, from);
  }

  #toMember(members: readonly NatsSubscription[], start: number, message: Message): boolean {
    const count = members.length;
    for (let i = 0; i < count; i++) {
      const member = members[(start + i) % count]!;
      if (member.place !== undefined && this.hand(member, message)) return true;
    }
    return false;
  }

  #toServer({ name }: Group, remotes: Group["remotes"], start: number, message: Message, from?: Origin): boolean {
    let at = 0;
    for (let passed = 0; at < remotes.length; at++) {
      passed += remotes[at]!.weight;
      if (start < passed) break;
    }
    for (let i = 0; i < remotes.length; i++) {
      const remote = remotes[(at + i) % remotes.length]!;
      if (!remote.active || remote.route.closed || (from !== undefined && !passes(from, remote))) continue;
      if (!remote.route.permits(message)) continue;
      this.#queues[this.#link(remote.route)]!.push(name);
      return true;
    }
    return false;
  }

  /** Adds a server to the recipients, and returns the index of its queue list. */
  #link(route: ServerLink): number {
    for (let i = 0; i < this.#linkCount; i++) if (this.#links[i] === route) return i;
    const index = this.#linkCount++;
    this.#links[index] = route;
    const queues = this.#queues[index];
    if (queues === undefined) this.#queues[index] = [];
    else queues.length = 0;
    return index;
  }

  /** Returns a pseudo-random number below `bound`. It only has to spread messages evenly. */
  #below(bound: number): number {
    let x = this.#randomState;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#randomState = x;
    return (x >>> 0) % bound;
  }
}

/** Whether a server takes commands on the message's subject. */
function isCommand({ buffer, subjectStart, subjectEnd }: Message): boolean {
  return !isInboxAt(buffer, subjectStart, subjectEnd) && isCommandSubject(buffer.subarray(subjectStart, subjectEnd));
}

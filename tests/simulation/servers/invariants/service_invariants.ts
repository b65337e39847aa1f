/** The invariants that clients rely on: acknowledgements, deliveries and leases. */
import { MsgProto, PubAck } from "../../../../src/protocol/messages/client_messages.ts";
import type { Member } from "../../../../src/raft/core/mod.ts";
import type { Subscription } from "../../../../src/streaming/core/state.ts";
import { majorityOf } from "../../raft_memberships.ts";
import { Violation } from "../../simulation.ts";
import type { Place } from "./cluster_book.ts";
import type { Cluster } from "./cluster_invariant.ts";
import { POISON } from "../dead_letters.ts";
import type { Host } from "../host.ts";
import { IDLE, type IdleChannel } from "../idle_channel.ts";
import type { MessageHistory } from "./message_history.ts";
import type { HeldSubscription } from "../simulated_client.ts";

/** For this long after a connect request, the server may still ping the current holder of the client ID. */
const PROBING = 5_000;
/** Queue groups are checked once in this many checks. */
const GROUPS_EVERY = 8;

export class ServiceInvariants {
  readonly #cluster: Cluster;
  readonly #history: MessageHistory;
  readonly #idle: IdleChannel;
  /** Payloads by guid. */
  readonly #payloads: ReadonlyMap<string, string>;
  /** Plain and durable subscriptions, by ack inbox. */
  readonly #inboxes = new Map<string, string>();
  /** Acks that a serving leader accepted: process, term, inbox and sequence. */
  readonly #acked = new Set<string>();
  /** The time of each client's last connect request. */
  readonly #connecting = new Map<string, number>();
  /** The highest log index whose publish was acknowledged to a client. */
  acknowledged = 0;
  acks = 0;
  #looks = 0;

  constructor(
    cluster: Cluster,
    history: MessageHistory,
    idle: IdleChannel,
    payloads: ReadonlyMap<string, string>,
  ) {
    this.#idle = idle;
    this.#cluster = cluster;
    this.#history = history;
    this.#payloads = payloads;
  }

  /** Forgets the effects of the lost entries from `index` on. */
  forget(index: number): void {
    this.acknowledged = Math.min(this.acknowledged, index - 1);
  }

  subscribed(held: HeldSubscription): void {
    if (held.queue === "") this.#inboxes.set(held.ackInbox, held.inbox);
  }

  /** Two nodes never serve at the same moment. */
  happened(): void {
    let serving: Host | undefined;
    for (const host of this.#cluster.hosts.values()) {
      if (!host.serving) continue;
      if (serving !== undefined) {
        throw new Violation("one lease at a time", `${serving.name} and ${host.name} serve`);
      }
      serving = host;
    }
  }

  /** `host` sends something to a client. */
  sent(host: Host, subject: string, payload: Uint8Array, now: number): void {
    if (subject.endsWith(".acks")) this.#publishAcknowledged(host, payload);
    else if (subject.includes(".s.")) this.#delivered(host, subject, payload);
    else if (subject.endsWith(".hb") && !this.#asked(subject, now)) this.#needsLease(host, "asks for a heartbeat");
  }

  /** A message arrives at a server. Acks of plain and durable subscriptions are recorded. */
  arrived(host: Host, subject: string, sequence: () => number): void {
    const inbox = this.#inboxes.get(subject);
    if (inbox === undefined || !host.serving) return;
    const acked = sequence();
    // A leader ignores the ack of a delivery that it does not know.
    const isKnown = [...host.node!.server!.machine.state.channels.values()].some((channel) =>
      channel.byAckInbox.get(subject)?.pending.has(acked)
    );
    if (isKnown) this.#acked.add(`${this.#leadership(host)} ${inbox} ${acked}`);
  }

  /** A group's message is with one member at a time. */
  looked(host: Host): void {
    if (!host.serving || ++this.#looks % GROUPS_EVERY !== 0) return;
    for (const { groups } of host.node!.server!.machine.state.channels.values()) {
      for (const { members } of groups.values()) this.#onlyOnce(host, members);
    }
  }

  /** A read must see everything that was acknowledged before it began. */
  read(host: Host, applied: number, acknowledged: number): void {
    if (applied >= acknowledged) return;
    throw new Violation(
      "fresh reads",
      `${host.name} reads at ${applied}, but ${acknowledged} was acknowledged`,
    );
  }

  #onlyOnce(host: Host, members: readonly Subscription[]): void {
    const holders = new Map<number, string>();
    for (const { inbox, pending } of members) {
      for (const sequence of pending.keys()) {
        const other = holders.get(sequence);
        if (other !== undefined) {
          throw new Violation("one holder at a time", `${host.name}: ${sequence} is with ${other} and ${inbox}`);
        }
        holders.set(sequence, inbox);
      }
    }
  }

  /** An acknowledged publish is committed, durable on a quorum, and in the store of the acknowledging node. */
  #publishAcknowledged(host: Host, bytes: Uint8Array): void {
    const { guid, error } = PubAck.decode(bytes);
    if (error !== "") return;
    this.acks++;
    const places = this.#cluster.book.placesOf(guid);
    // Use the first position: a retry of the message may be committed again and not be applied yet.
    const durable = places.find((place) => this.#isDurable(host, place));
    if (durable === undefined) {
      const where = places.map(({ index, term }) => `${index}/${term}`).join(", ");
      throw new Violation("acknowledged is durable", `${host.name} acknowledges ${guid} (${where || "nowhere"})`);
    }
    this.acknowledged = Math.max(this.acknowledged, durable.index);
    const payload = this.#payloads.get(guid)!;
    if (this.#idle.isFor(payload)) return this.#idle.acknowledged(host, payload);
    if (this.#history.attempted.get(payload) === POISON) return;
    if (!this.#history.compare(host) || this.#history.hasGaps) return;
    if (!this.#history.isStored(payload)) {
      throw new Violation("stored once", `${host.name} acknowledges ${guid}, which it has not stored`);
    }
  }

  /** Returns whether the entry at this position is durable on a quorum. */
  #isDurable(host: Host, { index, term }: Place): boolean {
    const { book, hosts, synced } = this.#cluster;
    const held = (member: Member) => {
      if (book.lost.has(`${member.id}/${member.incarnation}`)) return true;
      return hosts.get(member.id)?.vouchesFor(index, term, synced) === true;
    };
    // A membership takes effect when it is appended, and then also applies to earlier entries.
    const written = [index + 1, host.log.lastIndex + 1].map((at) => book.membershipBefore(host, at).membership);
    if (written.some((membership) => majorityOf(membership, held))) return true;
    // A leader's full disk may lack the latest membership.
    return majorityOf({ members: host.node!.journal!.status().members as readonly Member[] }, held);
  }

  /** A delivery needs the lease, must not be of an acknowledged message, and respects `maxInFlight` if it is new. */
  #delivered(host: Host, inbox: string, payload: Uint8Array): void {
    this.#needsLease(host, "delivers");
    const { sequence, redelivered, subject } = MsgProto.decode(payload);
    if (subject === IDLE) this.#idle.compare(host);
    else if (sequence > this.#history.last(subject)) this.#history.compare(host);
    if (this.#acked.has(`${this.#leadership(host)} ${inbox} ${sequence}`)) {
      throw new Violation(
        "one holder at a time",
        `${host.name} delivers ${sequence} to ${inbox}, which acknowledged it`,
      );
    }
    for (const channel of host.node!.server!.machine.state.channels.values()) {
      for (const each of channel.byAckInbox.values()) {
        if (each.inbox !== inbox) continue;
        const { id, group, pending, maxInFlight } = each;
        const { name, incarnation } = channel;
        if (group === undefined) {
          this.#cluster.book.positions.delivered(host.name, name, incarnation, id, sequence);
        }
        // Queue members inherit the messages of departed members regardless of `maxInFlight`.
        if (redelivered || group !== undefined || pending.size <= maxInFlight) continue;
        throw new Violation(
          "one holder at a time",
          `${host.name}: ${inbox} has ${pending.size} of ${maxInFlight} in flight`,
        );
      }
    }
  }

  /** Records a connect request, after which the server may ping the current holder of the client ID. */
  connecting(clientId: string, now: number): void {
    this.#connecting.set(clientId, now);
  }

  #asked(subject: string, now: number): boolean {
    return now - (this.#connecting.get(subject.split(".")[2]!) ?? -Infinity) < PROBING;
  }

  #needsLease(host: Host, what: string): void {
    if (host.serving) return;
    throw new Violation("one lease at a time", `${host.name} ${what} without a lease`);
  }

  #leadership(host: Host): string {
    return `${host.name}/${host.boot}/${host.seen.term}`;
  }
}

/**
 * Discovers the processes of a cluster, which all reply on one subject. A starting node surveys them before it founds
 * or joins a cluster. A leader keeps surveying, so that two clusters with the same name detect each other.
 */
import type { Clock } from "../../ports/clock.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import { bool, bytes, type Message, message, string, uint64 } from "../../protocol/bytes/schema.ts";
import type { Millis } from "../../protocol/units.ts";
import { crc32c, discoverySubject } from "../wire/mod.ts";
import { latin1 } from "../../protocol/bytes/bytes.ts";
import { ReplyDelays } from "./reply_delays.ts";

/** A node's description of itself, sent in both requests and replies. */
export const Presence = message({
  nodeId: string(1),
  incarnation: string(2),
  boot: string(3),
  /** Empty while the cluster has none. */
  identity: string(4),
  term: uint64(5),
  leader: string(6),
  /** The sorted founder list. */
  founders: string(7),
  /** The sorted members, once `identity` is known. `node_list.ts` defines the format of the lists. */
  members: string(8),
  /** The node was started with `-cluster_bootstrap` and is still surveying. */
  bootstrapping: bool(9),
  /** The milliseconds since the process started. Of two processes with the same id, the younger one exits. */
  age: uint64(10),
  lastIndex: uint64(11),
  /** The node is not a member and waits to be added. */
  waiting: bool(12),
  lastTerm: uint64(13),
  /** The node does not vote, because its log may lack acknowledged entries. */
  distrusted: bool(14),
  /** The state digests at two indexes; zeros from releases without digests. */
  roundIndex: uint64(15),
  roundDigest: uint64(16),
  index: uint64(17),
  digest: uint64(18),
  /** From a leader: the member whose state has diverged and that must stop. */
  toStop: string(19),
  /** The digest scheme. */
  scheme: uint64(21),
  /** The wall clock in Unix milliseconds. */
  wall: uint64(20),
  /** 1 if the node has a Go server's state to import, 2 if it knows that the import is done. */
  inheritance: uint64(22),
  /** The end of the Go server's log, followed by that log's sorted members. */
  formerIndex: uint64(23),
  formerTerm: uint64(24),
  formerMembers: string(25),
  /** The number of stored messages; reported only while the node knows no leader. */
  messages: uint64(26),
  /** The ids of the voters among `members`. */
  voters: string(27),
  /** The status page URL; empty if there is none or its public address is unknown. */
  statusPage: string(28),
  /** The link offer; empty from nodes without direct links. */
  link: bytes(29),
  /** The node's health problems, or the whole cluster's if it leads. Empty from releases that do not report them. */
  findings: string(30),
  /** The node's `OPERATIONS_VERSION`; 0 from releases that do not report it. */
  operations: uint64(31),
  /** The cluster's time in Unix milliseconds; 0 if the node is not certain of it. */
  time: uint64(40),
  /** The node's `TimeReport`. The time is in Unix milliseconds; 0 if there is none. */
  trustedTime: uint64(41),
  clockSteps: string(42),
});
export type Presence = Message<typeof Presence>;

export class Discovery {
  readonly #bus: MessageBus;
  readonly #clock: Clock;
  readonly #subject: string;
  readonly #self: () => Presence;
  readonly #heard: (other: Presence, askedAt: Millis | undefined) => void;
  readonly #subscription: BusSubscription;
  readonly #delays = new ReplyDelays();
  /** It outlives the surveys, so that a late reply prolongs the next one. */
  #replies: BusSubscription | undefined;
  /** What the surveys in progress do with a reply, by their number. */
  readonly #surveys = new Map<number, (other: Presence) => void>();
  #lastSurvey = 0;
  /** This process's boot id, cached on first use. */
  #boot: string | undefined;

  /**
   * Starts to reply to surveys. `heard` receives the presence of every process that asks, or replies to a current
   * survey, which began at `askedAt`.
   */
  constructor(
    bus: MessageBus,
    clock: Clock,
    clusterId: string,
    self: () => Presence,
    heard: (other: Presence, askedAt: Millis | undefined) => void,
  ) {
    this.#bus = bus;
    this.#clock = clock;
    this.#subject = discoverySubject(clusterId);
    this.#self = self;
    this.#heard = heard;
    this.#subscription = bus.subscribe(this.#subject, (inbound) => this.#respond(inbound));
  }

  /**
   * Asks all processes every `interval` for `duration`, or for as long as their recent replies took. Returns the last reply
   * of each, by boot id.
   */
  async survey(
    duration: Millis,
    enough: (found: ReadonlyMap<string, Presence>) => boolean = () => false,
    interval: Millis = Math.max(50, duration / 8),
  ): Promise<Map<string, Presence>> {
    const found = new Map<string, Presence>();
    const askedAt = this.#clock.now();
    const end = askedAt + Math.max(duration, this.#delays.patience(askedAt));
    let wake = () => {};
    const id = ++this.#lastSurvey;
    this.#surveys.set(id, (other) => {
      found.set(other.boot, other);
      this.#heard(other, askedAt);
      if (enough(found)) wake();
    });
    this.#replies ??= this.#bus.subscribe(`${this.#inbox}.*`, (inbound) => this.#replied(inbound));
    try {
      while (this.#clock.now() < end && !enough(found)) {
        this.ask(`${this.#inbox}.${id}_${Math.floor(this.#clock.now())}`);
        const pause = Math.min(this.#clock.now() + interval, end);
        await new Promise<void>((resolve) => {
          const cancel = this.#clock.wakeAt(pause, resolve);
          wake = () => {
            cancel();
            resolve();
          };
        });
      }
    } finally {
      this.#surveys.delete(id);
    }
    return found;
  }

  /** Whether the process with this boot id replies to a survey now. */
  async responds(boot: string): Promise<boolean> {
    return (await this.survey(REPLY_TIMEOUT, (so) => so.has(boot))).has(boot);
  }

  /** This process's presence. */
  get self(): Presence {
    return this.#self();
  }

  /** Asks all processes once. The replies go to `inbox`. */
  ask(inbox: string): void {
    this.#bus.publishRequest(bytesOf(this.#subject), bytesOf(inbox), withChecksum(this.#self()));
  }

  /** Announces this process's presence without asking for replies. */
  tell(): void {
    this.#bus.publish(bytesOf(this.#subject), withChecksum(this.#self()));
  }

  close(): void {
    this.#subscription.unsubscribe();
    this.#replies?.unsubscribe();
  }

  /** A Raft subject, so that whatever keeps clients off those also keeps them from reading and forging the replies. */
  get #inbox(): string {
    return `${this.#subject}.${this.#ownBoot}`;
  }

  /** The reply subject ends in the survey's number and the time of the request. */
  #replied(inbound: Inbound): void {
    const other = this.#decode(inbound);
    const subject = latin1(inbound.buffer, inbound.subjectStart, inbound.subjectEnd);
    const [, id, askedAt] = /\.(\d+)_(\d+)$/.exec(subject) ?? [];
    if (other === undefined || id === undefined) return;
    this.#delays.add(other.nodeId, Number(askedAt), this.#clock.now());
    this.#surveys.get(Number(id))?.(other);
  }

  get #ownBoot(): string {
    return this.#boot ??= this.#self().boot;
  }

  #respond(inbound: Inbound): void {
    const reply = inbound.buffer.slice(inbound.replyStart, inbound.replyEnd);
    const other = this.#decode(inbound);
    if (other === undefined) return;
    if (reply.length > 0) this.#bus.publish(reply, withChecksum(this.#self()));
    this.#heard(other, undefined);
  }

  /** Returns `undefined` for a malformed presence and for this process's own. */
  #decode(inbound: Inbound): Presence | undefined {
    const { buffer, payloadStart, payloadEnd } = inbound;
    const start = payloadStart + CHECKSUM_BYTES;
    if (start >= payloadEnd || checksumAt(buffer, payloadStart) !== crc32c(buffer, start, payloadEnd)) return undefined;
    try {
      const other = Presence.decode(buffer, start, payloadEnd);
      return other.nodeId === "" || other.boot === this.#ownBoot ? undefined : other;
    } catch {
      return undefined;
    }
  }
}

const encoder = new TextEncoder();
/** A live process replies within this time. */
const REPLY_TIMEOUT: Millis = 200;
/** A CRC-32C precedes each presence, so that a corrupt one is not taken for another cluster's. */
const CHECKSUM_BYTES = 4;

function withChecksum(presence: Presence): Uint8Array {
  const bytes = Presence.encode(presence);
  const whole = new Uint8Array(CHECKSUM_BYTES + bytes.length);
  new DataView(whole.buffer).setUint32(0, crc32c(bytes), true);
  whole.set(bytes, CHECKSUM_BYTES);
  return whole;
}

function checksumAt(bytes: Uint8Array, at: number): number {
  return new DataView(bytes.buffer, bytes.byteOffset + at, CHECKSUM_BYTES).getUint32(0, true);
}

function bytesOf(subject: string): Uint8Array {
  return encoder.encode(subject);
}

/** Whether identity `a` is younger than `b`. An identity begins with its creation time. */
export function younger(a: string, b: string): boolean {
  return a > b;
}

/** Returns 32 hexadecimal digits: 48 bits of Unix milliseconds and 80 random bits. */
export function drawIdentity(wallMillis: number, fill: (bytes: Uint8Array) => void): string {
  const random = new Uint8Array(10);
  fill(random);
  let digits = Math.floor(wallMillis).toString(16).padStart(12, "0").slice(-12);
  for (const byte of random) digits += byte.toString(16).padStart(2, "0");
  return digits;
}

/**
 * Keeps a slow leaf connection open. On such a line a ping can wait minutes behind data in socket buffers and proxies, so
 * liveness cannot depend on its reply. Instead:
 * - any byte that arrives proves that the peer is alive;
 * - the sender puts pings between its messages, so replies arrive steadily while the peer works through the backlog;
 * - the receiver pings while data arrives, which covers one message that takes minutes by itself.
 */
import type { Cancel, Clock } from "../../../ports/clock.ts";
import type { Millis } from "../../../protocol/units.ts";

/** Well below the default write deadline of 10 s. */
const CHECK_INTERVAL: Millis = 2_000;
/** Fewer bytes within one interval are pings, their replies and heartbeats. Replying to those with a ping would never end. */
const CONTROL_BYTES = 384;
/** The bytes between two pings. The minimum takes 1.3 s at 50 kbit/s; the spacing doubles while replies are prompt. */
const MIN_SPACING = 8 * 1024;
const MAX_SPACING = 1024 * 1024;
const PROMPT_REPLY: Millis = 1_000;

export interface KeptConnection {
  receivedBytes(): number;
  /** Sends a ping. It may overtake queued messages if `isUrgent`. */
  sendPing(isUrgent: boolean): void;
  /** Bytes have arrived since the last check. */
  heard(): void;
}

export class LeafKeepalive {
  /** The round-trip time of the last timed ping, including the time in queues; 0 before the first reply. */
  roundTrip: Millis = 0;
  spacing = MIN_SPACING;
  readonly #connection: KeptConnection;
  readonly #clock: Clock;
  #bytesSincePing = 0;
  #receivedAtCheck = 0;
  /** Replies come in the order of the pings, so counting both matches them. */
  #pings = 0;
  #pongs = 0;
  /** One ping at a time is timed. */
  #timed: { readonly number: number; readonly sentAt: Millis; readonly isUrgent: boolean } | undefined;
  /** The first ping since bytes last arrived, with the bytes that had arrived by then. */
  #unanswered: { readonly sentAt: Millis; readonly received: number } | undefined;
  #timer: Cancel | undefined;

  constructor(connection: KeptConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
  }

  start(): void {
    this.#receivedAtCheck = this.#connection.receivedBytes();
    this.#timer = this.#clock.wakeAt(this.#clock.now() + CHECK_INTERVAL, () => this.#check());
  }

  stop(): void {
    this.#timer?.();
  }

  /** For how long a ping has been followed by no byte; `undefined` if there is no such ping. */
  get silence(): Millis | undefined {
    const ping = this.#unanswered;
    return ping?.received === this.#connection.receivedBytes() ? this.#clock.now() - ping.sentAt : undefined;
  }

  /** A message of this size was queued. */
  queued(bytes: number): void {
    if ((this.#bytesSincePing += bytes) < this.spacing) return;
    this.#bytesSincePing = 0;
    this.ping(false);
  }

  ping(isUrgent: boolean): void {
    this.#pings++;
    const received = this.#connection.receivedBytes();
    if (this.#unanswered?.received !== received) this.#unanswered = { sentAt: this.#clock.now(), received };
    this.#timed ??= { number: this.#pings, sentAt: this.#clock.now(), isUrgent };
    this.#connection.sendPing(isUrgent);
  }

  ponged(): void {
    if (this.#pongs === this.#pings || ++this.#pongs !== this.#timed?.number) return;
    const { sentAt, isUrgent } = this.#timed;
    this.roundTrip = this.#clock.now() - sentAt;
    this.#timed = undefined;
    if (this.roundTrip >= PROMPT_REPLY) this.spacing = MIN_SPACING;
    // Only a reply that waited behind data says something about the line's throughput.
    else if (!isUrgent) this.spacing = Math.min(2 * this.spacing, MAX_SPACING);
  }

  #check(): void {
    const arrived = this.#connection.receivedBytes() - this.#receivedAtCheck;
    this.start();
    if (arrived > 0) this.#connection.heard();
    if (arrived > CONTROL_BYTES) this.ping(true);
  }
}

/**
 * Counts the input that one connection holds, in its read buffer and in the layers below. Before the login it counts
 * towards the limit of all logins, and afterwards a large frame needs a reservation.
 */
import type { Connection } from "../../../ports/network.ts";
import type { Millis } from "../../../protocol/units.ts";
import type { FrameHolder, FrameMemory } from "./frame_memory.ts";
import type { InputBuffers } from "./input_buffers.ts";

/** A frame of this size needs a reservation only while the budget is short, and then reserves all of its size. */
const SMALL_FRAME = 64 * 1024;

export interface InputLimits {
  /** The input of connections that have not logged in. */
  readonly loginBuffers: InputBuffers;
  /** The incomplete large frames of connections that have logged in. */
  readonly frameMemory: FrameMemory;
}

export interface MeteredSession {
  readonly connection: Connection;
  readonly accountName: string;
  /** Closes the session. `why` is for the log, and `reason` for monitoring. */
  evict(why: string, reason: string): void;
}

export class InputMeter implements FrameHolder {
  /** Whether a read from the connection is in flight. */
  isReading = false;
  frameSince: Millis | undefined = undefined;
  readonly #session: MeteredSession;
  readonly #limits: InputLimits;
  #phase: "login" | "frames" | "unlimited" = "unlimited";
  #own = 0;
  #below = 0;
  #received = 0;
  #granted: Promise<void> | undefined;

  constructor(session: MeteredSession, limits: InputLimits) {
    this.#session = session;
    this.#limits = limits;
  }

  get accountName(): string {
    return this.#session.accountName;
  }

  get progress(): number | undefined {
    return this.isReading ? this.#received + (this.#session.connection.receivedBytes ?? 0) : undefined;
  }

  get isBeforeLogin(): boolean {
    return this.#phase === "login";
  }

  get isReserving(): boolean {
    return this.#phase === "frames";
  }

  get hasReservation(): boolean {
    return this.isReserving && this.#own > 0;
  }

  /** Whether the connection waits for memory. */
  get isWaiting(): boolean {
    return this.#granted !== undefined;
  }

  evict(why: string): void {
    this.#session.evict(why, this.isBeforeLogin ? "Authentication Timeout" : "Stale Connection");
  }

  /** Called when a read has returned. */
  received(count: number): void {
    this.isReading = false;
    this.#received += count;
    // A route reserves nothing, but its large reads become garbage as quickly.
    if (this.hasReservation || (this.#phase === "unlimited" && count >= SMALL_FRAME / 4)) {
      this.#limits.frameMemory.received(count);
    }
  }

  beginLogin(): void {
    this.#phase = "login";
    this.#session.connection.watchInput?.((bytes) => {
      this.#below = bytes;
      if (this.isBeforeLogin) this.#limits.loginBuffers.hold(this, this.#own + bytes);
    });
  }

  /** The read buffer has this size before the login. */
  holdForLogin(bytes: number): void {
    this.#own = bytes;
    this.#limits.loginBuffers.hold(this, bytes + this.#below);
  }

  /** `isLimited`: whether large frames need a reservation from now on. */
  endLogin(isLimited: boolean): void {
    const { connection } = this.#session;
    if (this.isBeforeLogin) connection.watchInput?.(undefined);
    this.#phase = isLimited ? "frames" : "unlimited";
    this.#own = this.#below = 0;
    if (isLimited) connection.limitInput?.((bytes) => this.#reserve(this.#own, bytes));
    // What has arrived already counts as a login's input until it has a reservation.
    const release = () => this.#limits.loginBuffers.release(this);
    if (this.#granted === undefined) release();
    else void this.#granted.then(release);
  }

  /** Whether the read buffer may take a frame's whole size before its bytes have arrived, which saves copies. */
  mayAnticipate(bytes: number): boolean {
    return !this.isReserving || bytes <= this.#own || bytes <= SMALL_FRAME ||
      this.#limits.frameMemory.isAmpleFor(bytes);
  }

  /** The read buffer needs this much for a large frame; 0 for none. Returns a promise if it must wait for that. */
  reserve(bytes: number): Promise<void> | undefined {
    return bytes === this.#own ? undefined : this.#reserve(bytes, this.#below);
  }

  close(): void {
    this.#phase = "unlimited";
    this.#limits.loginBuffers.release(this);
    this.#limits.frameMemory.reserve(this, 0);
  }

  #reserve(own: number, below: number): Promise<void> | undefined {
    if (!this.isReserving) return undefined;
    const grows = own > this.#own || below > this.#below;
    this.#own = own;
    this.#below = below;
    // What the layers below hold is copied into the read buffer next.
    const granted = this.#limits.frameMemory.reserve(this, below + Math.max(own, below));
    if (granted !== this.#granted) void granted?.then(() => this.#granted === granted && (this.#granted = undefined));
    this.#granted = granted;
    return grows ? granted : undefined;
  }
}

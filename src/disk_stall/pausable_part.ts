/**
 * The part of a cluster node that uses the disk. During a disk stall it is paused and other nodes take over, while the
 * host's NATS server and monitoring pages keep running.
 */
import type { Cancel, Clock } from "../ports/clock.ts";
import type { FileFailed, Files } from "../ports/files.ts";
import type { Log } from "../ports/log.ts";
import type { MessageBus } from "../ports/message_bus.ts";
import type { Network } from "../ports/network.ts";
import type { Millis, Nanos } from "../protocol/units.ts";
import { StallTolerantFiles } from "./stall_tolerant_files.ts";
import { PausableBus } from "./pausable_bus.ts";
import { pausableNetwork } from "./pausable_network.ts";
import { DiskStall } from "./disk_stall.ts";

/** A shorter stall is not logged. */
const MIN_LOGGED_STALL: Millis = 1000;

/** The process's own ports. */
export interface Machine {
  readonly clock: Clock;
  readonly files: Files;
  readonly network: Network;
  readonly log: Log;
}

export class PausablePart {
  /** The ports that the pausable part uses instead. */
  readonly clock: Clock;
  readonly files: Files;
  readonly network: Network;
  readonly #machine: Machine;
  readonly #stall: DiskStall;
  readonly #failed: (reason: string) => void;
  /** Called repeatedly during a stall, with its start time. Messages that it sends are not queued. */
  onStall: ((since: Millis) => void) | undefined;
  #isLogged = false;

  /** `failed` is called if a queued change fails, after which the part cannot continue. */
  constructor(machine: Machine, failed: (reason: string) => void) {
    const { clock, files, network } = machine;
    this.#machine = machine;
    this.#failed = failed;
    this.#stall = new DiskStall(clock);
    this.clock = new PausableClock(clock, this.#stall);
    this.network = pausableNetwork(network, this.#stall);
    this.files = new StallTolerantFiles(files, clock, this.#stall, {
      hangs: (since, path) => this.#hangs(since, path),
      resumed: (since) => this.#resumed(since),
      failed: ({ message }: FileFailed) => this.#failed(`the disk responds again, and has failed: ${message}`),
    });
  }

  get isStalled(): boolean {
    return this.#stall.isOn;
  }

  /** Wraps a NATS connection for the pausable part. It queues up to `heldMax` bytes during a stall. */
  connected(bus: MessageBus, heldMax: number): MessageBus {
    return new PausableBus(bus, this.#stall, heldMax);
  }

  #hangs(since: Millis, path: string): void {
    if (!this.#isLogged && this.#machine.clock.now() - since >= MIN_LOGGED_STALL) {
      this.#isLogged = true;
      this.#machine.log.error(
        `the disk does not respond, asked for ${
          JSON.stringify(path)
        }: this node waits for it, and others serve its clients`,
      );
    }
    this.#stall.despite(() => this.onStall?.(since));
  }

  #resumed(since: Millis): void {
    if (!this.#isLogged) return;
    this.#isLogged = false;
    const took = (this.#machine.clock.now() - since) / 1000;
    this.#machine.log.notice(`the disk responds again, after ${took.toFixed(1)} s`);
  }
}

/** The clock of the pausable part. During a stall it still tells the time, but fires no timers. */
class PausableClock implements Clock {
  readonly #inner: Clock;
  readonly #stall: DiskStall;

  constructor(inner: Clock, stall: DiskStall) {
    this.#inner = inner;
    this.#stall = stall;
  }

  now(): Millis {
    return this.#inner.now();
  }

  wall(): Nanos {
    return this.#inner.wall();
  }

  wakeAt(at: Millis, wake: () => void): Cancel {
    let isCancelled = false;
    const cancel = this.#inner.wakeAt(at, () => {
      this.#stall.enter(() => {
        if (!isCancelled) wake();
      });
    });
    return () => {
      isCancelled = true;
      cancel();
    };
  }

  soon(run: () => void): void {
    this.#inner.soon(() => this.#stall.enter(run));
  }
}

/**
 * Fault-tolerance mode: several servers share one store, and the one that holds its lock is active. The standbys try to
 * take the lock when its heartbeats stop.
 */
import type { Cancel, Clock } from "../../ports/clock.ts";
import type { Log } from "../../ports/log.ts";
import type { BusSubscription, Inbound, MessageBus } from "../../ports/message_bus.ts";
import type { Random } from "../../ports/random.ts";
import { type Store, StoreFailed } from "../../ports/store.ts";
import { messageOf, StartFailed } from "../../protocol/errors.ts";
import type { Nuid } from "../../protocol/nuid.ts";
import { allFaultToleranceSubjects, faultToleranceSubject } from "../../protocol/subjects/subjects.ts";
import type { Millis, Nanos } from "../../protocol/units.ts";
import { decodeHeartbeat, encodeHeartbeat } from "./ft_heartbeat.ts";
import { StoreOwnership } from "./store_ownership.ts";
import { required } from "../../protocol/assert.ts";

const HEARTBEAT_INTERVAL: Millis = 1000;
const HEARTBEAT_TIMEOUT: Millis = 1250;
const INTERVAL_SPREAD = 0.1;
/** The interval between log lines about an unavailable lock doubles from the minimum to the maximum. */
const PRINT_INTERVAL_MIN: Millis = 1000;
const PRINT_INTERVAL_MAX: Millis = 60_000;

export interface FaultToleranceDependencies {
  readonly clusterId: string;
  readonly group: string;
  readonly serverId: string;
  readonly bus: MessageBus;
  readonly store: Pick<Store, "tryLock" | "confirmLock" | "readOwner" | "writeOwner">;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly nuid: Nuid;
  /** This server must stop: another one has been active for longer, or has taken the store. */
  readonly onConflict: (reason: string) => void;
}

export class FaultTolerance {
  readonly #deps: FaultToleranceDependencies;
  readonly #subject: Uint8Array;
  readonly #interval: Millis;
  readonly #missed: Millis;
  readonly #ownership: StoreOwnership;
  /** The identity of the store that the active server has; empty when unknown. */
  #storeHeard = "";
  #refusal: StartFailed | undefined;
  #subscription: BusSubscription | undefined;
  #activation: Nanos | undefined;
  #lastHeard: Millis;
  #cancel: Cancel = () => {};
  #stopped = false;
  #nextPrint: Millis = 0;
  #printWait = PRINT_INTERVAL_MIN;

  constructor(deps: FaultToleranceDependencies) {
    this.#deps = deps;
    this.#subject = new TextEncoder().encode(faultToleranceSubject(deps.clusterId, deps.group));
    const spread = 1 - INTERVAL_SPREAD + 2 * INTERVAL_SPREAD * deps.random.below(1_000) / 1_000;
    this.#interval = HEARTBEAT_INTERVAL * spread;
    this.#missed = Math.max(HEARTBEAT_TIMEOUT * spread, 1.1 * this.#interval);
    this.#lastHeard = deps.clock.now();
    this.#ownership = new StoreOwnership(deps);
  }

  /** Whether this server holds the lock and serves. */
  get active(): boolean {
    return this.#activation !== undefined && !this.#stopped;
  }

  /** Throws StoreFailed if another server has taken the store. Must be called before every write. */
  fence(): void {
    this.#ownership.check();
  }

  /**
   * Waits as a standby until this server holds the store's lock. Returns `false` if it was stopped meanwhile. Rejects
   * with StartFailed if another group is active, or the store is not the group's.
   */
  async becomeActive(): Promise<boolean> {
    const { bus, log, clock } = this.#deps;
    log.notice("Starting in standby mode");
    this.#subscription = bus.subscribe(
      allFaultToleranceSubjects(this.#deps.clusterId),
      (message) => this.#heard(message),
    );
    while (!this.#stopped) {
      await this.#until(this.#lastHeard + this.#missed);
      if (this.#stopped) break;
      if (this.#refusal !== undefined) throw this.#refusal;
      if (clock.now() < this.#lastHeard + this.#missed) continue;
      if (await this.#tryLock() && !this.#stopped) {
        this.#ownership.claim(this.#storeHeard);
        log.notice("Server is active");
        this.#activation = clock.wall();
        this.#beat();
        return true;
      }
      this.#lastHeard = clock.now();
    }
    return false;
  }

  stop(): void {
    this.#stopped = true;
    this.#subscription?.unsubscribe();
    this.#cancel();
    this.#wake?.();
  }

  #wake: (() => void) | undefined;

  #until(at: Millis): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve;
      this.#cancel = this.#deps.clock.wakeAt(at, resolve);
    });
  }

  async #tryLock(): Promise<boolean> {
    const { store, log } = this.#deps;
    try {
      if (await store.tryLock()) return true;
      this.#print("ft: unable to get store lock at this time, going back to standby");
    } catch (error) {
      log.error(`ft: error attempting to get the store lock: ${messageOf(error)}`);
    }
    return false;
  }

  /** Logs with exponential backoff a line that would otherwise repeat every second. */
  #print(text: string): void {
    const now = this.#deps.clock.now();
    if (now < this.#nextPrint) return;
    this.#deps.log.notice(text);
    this.#nextPrint = now + this.#printWait;
    this.#printWait = Math.min(2 * this.#printWait, PRINT_INTERVAL_MAX);
  }

  /** Publishes a heartbeat now and after every interval. */
  async #beat(): Promise<void> {
    const { bus, log, clock, serverId } = this.#deps;
    if (this.#stopped || !await this.#stillOwns() || this.#stopped) return;
    const message = encodeHeartbeat({
      serverId,
      activation: required(this.#activation, "the time of activation"),
      store: this.#ownership.identity,
    });
    if (!bus.publish(this.#subject, message)) {
      log.error("Unable to send FT heartbeat: nats: outbound buffer limit exceeded");
    }
    this.#cancel = clock.wakeAt(clock.now() + this.#interval, () => this.#beat());
  }

  /** A store that is temporarily unavailable does not count as taken by another server. */
  async #stillOwns(): Promise<boolean> {
    try {
      this.fence();
      await this.#deps.store.confirmLock?.();
      return true;
    } catch (error) {
      if (!(error instanceof StoreFailed)) throw error;
      if (error.code === "full") return true;
      if (this.#stopped) return false;
      this.stop();
      this.#deps.onConflict(`${error.message}, aborting`);
      return false;
    }
  }

  #heard(message: Inbound): void {
    const { serverId, clock, group, clusterId } = this.#deps;
    const heartbeat = decodeHeartbeat(message);
    if (heartbeat === undefined || heartbeat.serverId === serverId) return;
    const subject = new TextDecoder().decode(message.buffer.subarray(message.subjectStart, message.subjectEnd));
    const other = subject.slice(faultToleranceSubject(clusterId, "").length);
    if (other !== group && this.#activation === undefined) return this.#refuseGroup(other, heartbeat.serverId);
    this.#lastHeard = clock.now();
    this.#storeHeard = heartbeat.store;
    if (this.#activation !== undefined) this.#resolve(this.#activation, heartbeat.serverId, heartbeat.activation);
  }

  /** Two groups of one cluster id would both serve the same clients. */
  #refuseGroup(other: string, server: string): void {
    const { group, clusterId } = this.#deps;
    this.#refusal ??= new StartFailed(
      `ft: server "${server}" of the group "${other}" is active for cluster ID "${clusterId}"; ` +
        `this server's group is "${group}", and all servers of a cluster ID must be of one group`,
    );
    this.#cancel();
    this.#wake?.();
  }

  /** Resolves a conflict of two active servers: the one that became active later stops, or on a tie the greater id. */
  async #resolve(own: Nanos, other: string, activation: Nanos): Promise<void> {
    const { log, onConflict, serverId, store } = this.#deps;
    const text = `ft: serverID "${other}" claims to be active`;
    if (store.confirmLock !== undefined) {
      // The holder of the lock stays active, whichever server was first.
      if (await this.#stillOwns()) log.error(text);
      return;
    }
    if (activation > own || (activation === own && other > serverId)) return log.error(text);
    this.stop();
    onConflict(`${text}, aborting`);
  }
}

/**
 * A hub's view of its edge hosts. The fleet is the retained messages on the status topics, and this is only a cache of them:
 * it reads each new record once, and forgets a host whose record is gone.
 */
import type { Fleet, FleetHost, FleetSettings } from "../../ports/mqtt_fleet.ts";
import { StoreFailed } from "../../ports/store.ts";
import { required } from "../../protocol/assert.ts";
import { decodeStatus, type HostStatus, STATUS_INTERVAL } from "../../protocol/monitoring/host_status.ts";
import { parseFilter, topicOfSubject } from "../../protocol/mqtt/mod.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import type { AccountParts } from "./account_parts.ts";

const HOSTS_MAX = 20_000;
const NAME_MAX = 128;
/** The records of one search. */
const BATCH = 256;
/** A host whose will was lost, as in a restore of the hub, is offline after this time without a status. */
const SILENCE_MAX: Millis = 3 * STATUS_INTERVAL;

interface Known {
  readonly name: string;
  readonly status: HostStatus | undefined;
  /** On the monotonic clock. */
  readonly storedAt: Millis;
}

export class FleetReader {
  readonly #parts: AccountParts;
  readonly #settings: FleetSettings;
  readonly #pattern: string;
  /** By subject. */
  readonly #known = new Map<string, Known>();
  /** The records before this one have been read. */
  #next: Sequence = 0;
  #isReading = false;
  #isLoading = true;
  #isCut = false;
  #isClosed = false;

  private constructor(parts: AccountParts, settings: FleetSettings) {
    this.#parts = parts;
    this.#settings = settings;
    this.#pattern = required(parseFilter(settings.status), "the fleet's filter").pattern;
  }

  /** Called about once a second. Returns the account's reader for the present settings, if it has the fleet. */
  static maintained(present: FleetReader | undefined, parts: AccountParts): FleetReader | undefined {
    const settings = parts.host.fleet?.account === parts.account ? parts.host.fleet : undefined;
    const isCurrent = present !== undefined && JSON.stringify(settings) === JSON.stringify(present.#settings);
    if (!isCurrent) present?.close();
    const reader = isCurrent ? present : settings && new FleetReader(parts, settings);
    if (reader !== undefined) reader.#catchUp();
    return reader;
  }

  get fleet(): Fleet {
    this.#forgetRetired();
    const now = this.#parts.clock.now();
    const hosts = Array.from(this.#known.values(), ({ name, status, storedAt }): FleetHost => {
      const age = Math.max(0, now - storedAt);
      const isOffline = status !== undefined && (!status.online || age > SILENCE_MAX);
      return { name, status, age, offlineFor: isOffline ? age : undefined };
    });
    return { ...this.#settings, hosts, isLoading: this.#isLoading, isCut: this.#isCut };
  }

  /** A failed read is repeated at the next call. */
  #catchUp(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    this.#read().catch((error) => error instanceof StoreFailed || this.#parts.failed(error))
      .finally(() => this.#isReading = false);
  }

  close(): void {
    this.#isClosed = true;
  }

  async #read(): Promise<void> {
    const { log, retained } = this.#parts;
    if (this.#known.size >= HOSTS_MAX) this.#forgetRetired();
    for (const end = log.committed + 1; this.#next < end && !this.#isClosed;) {
      const batch = retained.matching(this.#pattern, this.#next, end, BATCH);
      for (const sequence of batch) if (!this.#isClosed) await this.#take(sequence);
      this.#next = (batch[BATCH - 1] ?? end - 1) + 1;
    }
    this.#isLoading = false;
  }

  /** The name is a level of the topic, so a status cannot speak for another host. */
  async #take(sequence: Sequence): Promise<void> {
    const { log, clock } = this.#parts;
    const { message, age = 0 } = await log.read(sequence) ?? {};
    if (message === undefined) return;
    const { subject, payload } = message;
    if (this.#known.size >= HOSTS_MAX && !this.#known.has(subject)) return void (this.#isCut = true);
    const level = topicOfSubject(subject)?.split("/")[this.#settings.status.split("/").indexOf("+")] ?? "";
    if (level.length > NAME_MAX) return;
    this.#known.set(subject, { name: level, status: decodeStatus(payload), storedAt: clock.now() - age });
  }

  /** A replaced status stays until its successor is read. */
  #forgetRetired(): void {
    for (const subject of this.#known.keys()) if (!this.#parts.retained.has(subject)) this.#known.delete(subject);
  }
}

/** The recent troubles of this node's devices. A follower tells its own to the leader, whose `doctor` reports all. */
import type { Clock } from "../../../ports/clock.ts";
import type { DeviceTroubles } from "../../../ports/mqtt_fleet.ts";
import type { Trouble, TroubleKind } from "../../../protocol/monitoring/device_troubles.ts";
import type { Millis } from "../../../protocol/units.ts";

/** A trouble is reported for this long after it has last occurred. */
const LIFETIME: Millis = 15 * 60_000;
/** A device that reconnects takes over its own session once. Two devices with one id do so in turns. */
const TAKEOVER_GAP: Millis = 60_000, TAKEOVERS_MIN = 4;
/** The rows of each kind, for users and for strangers, so that neither displaces the others. */
const ROWS_MAX = 32;
/** A mass reconnect must not make the server forget the takeovers of one id before the next. */
const WATCHED_MAX = 1_024;
const TEXT_MAX = 256;
const TELLING_INTERVAL: Millis = 5_000;

export type Occurrence = Omit<Trouble, "count">;
type Row = Trouble & { readonly at: Millis };

export class Troubles implements DeviceTroubles {
  readonly totals = new Map<TroubleKind, number>();
  readonly #clock: Pick<Clock, "now">;
  /** Each table is in the order of the last occurrence. */
  readonly #tables = new Map<string, Map<string, Row>>();
  readonly #takeovers = new Map<string, { readonly count: number; readonly at: Millis }>();
  readonly #heard = new Map<string, { readonly rows: readonly Trouble[]; readonly at: Millis }>();
  #toldAt: Millis = -Infinity;

  constructor(clock: Pick<Clock, "now">) {
    this.#clock = clock;
  }

  get recent(): Trouble[] {
    const now = this.#clock.now();
    for (const [node, { at }] of this.#heard) if (now - at > 3 * TELLING_INTERVAL) this.#heard.delete(node);
    const all = [...this.#own, ...this.#heard.values().flatMap(({ rows }) => rows)];
    return [...Map.groupBy(all, keyOf).values()].flatMap(([first, ...others]) =>
      first === undefined ? [] : { ...first, count: others.reduce((sum, { count }) => sum + count, first.count) }
    );
  }

  /** Returns whether the trouble is new, or has ended in between. */
  add(occurrence: Occurrence): boolean {
    const { kind, isKnown } = occurrence;
    const at = this.#clock.now();
    const row = { ...occurrence, ...shortened(occurrence) };
    const key = keyOf(row);
    const least = kind === "shared_id" ? TAKEOVERS_MIN : 1;
    if (least > 1 && this.#countTakeover(key, at) < least) return false;
    const table = this.#tables.get(`${kind} ${isKnown}`) ?? new Map<string, Row>();
    this.#tables.set(`${kind} ${isKnown}`, table);
    const earlier = table.get(key);
    const isNew = earlier === undefined || at - earlier.at >= LIFETIME;
    setNewest(table, key, { ...row, at, count: isNew ? least : earlier.count + 1 }, ROWS_MAX);
    this.totals.set(kind, (this.totals.get(kind) ?? 0) + (isNew ? least : 1));
    return isNew;
  }

  /** Returns this node's rows, if it has any and it is time to tell them. */
  takeReport(): readonly Trouble[] | undefined {
    const now = this.#clock.now();
    if (this.#tables.size === 0 || now - this.#toldAt < TELLING_INTERVAL) return undefined;
    this.#toldAt = now;
    const rows = this.#own;
    if (rows.length === 0) this.#tables.clear();
    return rows;
  }

  heard(node: string, rows: readonly Trouble[]): void {
    this.#heard.set(node, { rows, at: this.#clock.now() });
  }

  get #own(): Trouble[] {
    const since = this.#clock.now() - LIFETIME;
    return [...this.#tables.values()].flatMap((table) => [...table.values()].reverse())
      .flatMap(({ at, ...trouble }) => at > since ? trouble : []);
  }

  #countTakeover(key: string, at: Millis): number {
    const earlier = this.#takeovers.get(key);
    const count = earlier !== undefined && at - earlier.at < TAKEOVER_GAP ? earlier.count + 1 : 1;
    setNewest(this.#takeovers, key, { count, at }, WATCHED_MAX);
    return count;
  }
}

/** The two devices with one id may be two users on two hosts. A stranger has only a host. */
function keyOf({ kind, account, client, user, topic, host }: Occurrence): string {
  return JSON.stringify(kind === "shared_id" ? [kind, account, client] : [kind, account, client, user, topic, host]);
}

function shortened({ client, user, topic, text }: Occurrence): Partial<Occurrence> {
  const cut = (value: string) => value.length > TEXT_MAX ? [...value.slice(0, TEXT_MAX), "…"].join("") : value;
  return { client: cut(client), user: cut(user), topic: cut(topic), text: cut(text) };
}

function setNewest<T>(map: Map<string, T>, key: string, value: T, limit: number): void {
  map.delete(key);
  map.set(key, value);
  const [oldest] = map.keys();
  if (map.size > limit && oldest !== undefined) map.delete(oldest);
}

/**
 * Latency tracking across servers. The server that the service is connected to reports who replied, and how long it
 * took.
 */
import { type ByteText, byteText, NO_BYTES, splitBytes } from "../../../protocol/bytes/byte_text.ts";
import type { Cancel, Clock } from "../../../ports/clock.ts";
import { Fields, readFields } from "../../../protocol/json/unchecked_fields.ts";
import { type Millis, nanosFromMillis } from "../../../protocol/units.ts";
import { readable, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import type { NatsSubscription, Target } from "../subjects/mod.ts";
import { ImportSubscription } from "./import_subscription.ts";

/** The limit on tracked requests, on either side. The oldest are evicted first. */
const MAX_WAITING = 10_000;
/** A request without a reply is dropped after this time. */
const LONGEST_SERVICE: Millis = 600_000;
/** A reply and its measurement may take different routes. This is how long the reply waits for the measurement. */
const TIMEOUT: Millis = 1_000;

/** The service's server takes the second measurement, and the requester's server the first. */
const SECOND = 2;

function subjectOf(server: ByteText): ByteText {
  return byteText`$SYS.LATENCY.M${SECOND}.${server}`;
}

export interface MeasuringHost {
  readonly clock: Clock;
  readonly serverId: string;
  requesterOf(origin: object, isShared: boolean): object | undefined;
  /** Publishes in the system account. */
  tellSystem(subject: ByteText, text: ByteText): void;
}

/** The measurement from the service's server. */
export interface RemoteMeasure {
  readonly responder: object;
  /** Nanoseconds. */
  readonly service: number;
}

export class RemoteLatency implements Target {
  readonly #host: MeasuringHost;
  /** The tracked requests from other servers, by reply subject. */
  readonly #expected = new Map<
    string,
    { readonly account: Account; readonly place: NatsSubscription; since: Millis }
  >();
  /** The measurements that arrived before their replies, and the replies that wait for one. */
  readonly #known = new Map<string, RemoteMeasure>();
  readonly #awaited = new Map<string, { readonly end: (measure?: RemoteMeasure) => void; readonly cancel: Cancel }>();

  constructor(host: MeasuringHost) {
    this.#host = host;
  }

  /** The suffix of tracked reply subjects, which tells other servers where to send their measurement. */
  get mark(): string {
    return `.${this.#name}.T`;
  }

  /** The subject on which measurements arrive. */
  get subject(): string {
    return readable(subjectOf(utf8(this.#name)));
  }

  get #name(): string {
    return this.#host.serverId.slice(1, 9);
  }

  /** Watches for a local reply to a request that another server tracks. */
  expect(account: Account, { replyText: reply }: Message): void {
    if (!reply.startsWith("_R_.") || this.#expected.has(reply)) return;
    const now = this.#host.clock.now();
    for (const [oldest, { since }] of this.#expected) {
      if (this.#expected.size < MAX_WAITING && now - since < LONGEST_SERVICE) break;
      this.#forget(oldest);
    }
    // The subscription only observes, so its interest is not announced.
    const place = new ImportSubscription(this, reply, undefined);
    account.tree.insert(place);
    this.#expected.set(reply, { account, place, since: now });
  }

  /** Observes a local reply. The normal delivery forwards it. */
  deliver(_subscription: NatsSubscription, { subjectText: reply, origin }: Message): boolean {
    const expected = this.#expected.get(reply);
    const responder = expected === undefined || origin === undefined ? undefined : this.#host.requesterOf(origin, true);
    if (expected === undefined || responder === undefined) return false;
    this.#forget(reply);
    const { clock } = this.#host;
    const total = Number(nanosFromMillis(clock.now() - expected.since));
    const { rtt = 0 } = responder as { rtt?: number };
    const now = Number(clock.wall() / 1_000_000n);
    const m2 = {
      ...{ type: "", id: "", timestamp: new Date(now).toISOString(), status: 200, responder },
      start: new Date(now - total / 1e6).toISOString(),
      ...{ service: Math.max(0, total - rtt), system: 0, total },
    };
    const text = JSON.stringify({ account: expected.account.name, req_id: reply, m2 });
    this.#host.tellSystem(subjectOf(splitBytes(reply, ".").at(-2) ?? NO_BYTES), utf8(text));
    return false;
  }

  /** Handles a measurement from another server. */
  heard(text: string): void {
    const fields = readFields(text) ?? new Fields({});
    const [request, m2] = [fields.text("req_id"), fields.fields("m2")];
    const responder = Object.fromEntries(m2.entries("responder"));
    const measure = { responder, service: m2.number("service") };
    const waiting = this.#awaited.get(request);
    if (waiting !== undefined) return waiting.end(measure);
    for (const oldest of this.#known.keys()) {
      if (this.#known.size < MAX_WAITING) break;
      this.#known.delete(oldest);
    }
    this.#known.set(request, measure);
  }

  /** Calls `done` with the other server's measurement, or with `undefined` after a timeout. */
  of(request: string, done: (measure: RemoteMeasure | undefined) => void): void {
    const known = this.#known.get(request);
    if (known !== undefined) {
      this.#known.delete(request);
      return done(known);
    }
    const { clock } = this.#host;
    const cancel = clock.wakeAt(clock.now() + TIMEOUT, () => end());
    const end = (measure?: RemoteMeasure) => {
      cancel();
      this.#awaited.delete(request);
      done(measure);
    };
    this.#awaited.set(request, { end, cancel });
  }

  close(): void {
    for (const { cancel } of this.#awaited.values()) cancel();
    this.#awaited.clear();
  }

  #forget(reply: string): void {
    const { account, place } = this.#expected.get(reply)!;
    this.#expected.delete(reply);
    account.tree.remove(place);
  }
}

/**
 * Answers that come from other servers, where a service's latency is measured: the server that the service is connected to says
 * who has answered, and how long that took there.
 */
import { parseClientJson } from "../../../protocol/client_json.ts";
import type { Cancel, Clock } from "../../../ports/clock.ts";
import { Fields } from "../../../protocol/unchecked_fields.ts";
import { type Millis, nanosFromMillis } from "../../../protocol/units.ts";
import { utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../message.ts";
import type { NatsSubscription, Target } from "../subjects/mod.ts";
import { SharingSubscription } from "./sharing_subscription.ts";

/** Requests whose answers are waited for, on either side; the oldest give way. */
const MAX_WAITING = 10_000;
/** Whoever has not answered by then will not. */
const LONGEST_SERVICE: Millis = 600_000;
/** An answer and what is said of it may come on different ways; nobody waits longer for the other. */
const PATIENCE: Millis = 1_000;

/** Of two measures this is the second: the first is that of the asker's server. */
const SECOND = 2;

function subjectOf(server: string): string {
  return `$SYS.LATENCY.M${SECOND}.${server}`;
}

export interface MeasuringHost {
  readonly clock: Clock;
  readonly serverId: string;
  requesterOf(origin: object, isShared: boolean): object | undefined;
  /** Says something in the system account; one character a byte. */
  tellSystem(subject: string, text: string): void;
}

/** What the service's server knows. */
export interface RemoteMeasure {
  readonly responder: object;
  /** Nanoseconds. */
  readonly service: number;
}

export class MeasuredAnswers implements Target {
  readonly #host: MeasuringHost;
  /** Requests of other servers' clients, by the subjects that they are answered on. */
  readonly #expected = new Map<
    string,
    { readonly account: Account; readonly place: NatsSubscription; since: Millis }
  >();
  /** Measures that have come before their answers, and who waits for those that have not. */
  readonly #known = new Map<string, RemoteMeasure>();
  readonly #awaited = new Map<string, { readonly end: (measure?: RemoteMeasure) => void; readonly cancel: Cancel }>();

  constructor(host: MeasuringHost) {
    this.#host = host;
  }

  /** The end of subjects for answers that are measured: other servers see by it whom to tell. */
  get mark(): string {
    return `.${this.#name}.T`;
  }

  /** Where other servers tell it. */
  get subject(): string {
    return subjectOf(this.#name);
  }

  get #name(): string {
    return this.#host.serverId.slice(1, 9);
  }

  /** A client here may answer a request that is measured elsewhere. */
  expect(account: Account, { replyText: reply }: Message): void {
    if (!reply.startsWith("_R_.") || this.#expected.has(reply)) return;
    const now = this.#host.clock.now();
    for (const [oldest, { since }] of this.#expected) {
      if (this.#expected.size < MAX_WAITING && now - since < LONGEST_SERVICE) break;
      this.#forget(oldest);
    }
    // Nobody else needs to know of this interest: it only listens in.
    const place = new SharingSubscription(this, reply, undefined, "");
    account.tree.insert(place);
    this.#expected.set(reply, { account, place, since: now });
  }

  /** A client answers; its message goes on to where it is wanted by itself. */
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
    this.#host.tellSystem(subjectOf(reply.split(".").at(-2)!), utf8(text));
    return false;
  }

  /** Another server says how long the service took. */
  heard(text: string): void {
    const said = fieldsIn(text);
    const [request, m2] = [said.text("req_id"), said.fields("m2")];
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

  /** Calls `done` with what the other server says of an answer, soon; without when it says nothing. */
  of(request: string, done: (measure: RemoteMeasure | undefined) => void): void {
    const known = this.#known.get(request);
    if (known !== undefined) {
      this.#known.delete(request);
      return done(known);
    }
    const { clock } = this.#host;
    const cancel = clock.wakeAt(clock.now() + PATIENCE, () => end());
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

function fieldsIn(text: string): Fields {
  try {
    return new Fields(parseClientJson(text));
  } catch {
    return new Fields({});
  }
}

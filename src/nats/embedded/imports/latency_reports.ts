/** Publishes the latency of a service in its account, if the export asks for that. */
import type { LatencyReports as Rules } from "../../../protocol/accounts/imports_exports.ts";
import { type Millis, nanosFromMillis } from "../../../protocol/units.ts";
import { textOf, utf8 } from "../../wire/frames.ts";
import type { Account } from "../delivery/mod.ts";
import type { Message } from "../messages/message.ts";
import { textMessage } from "../messages/text_message.ts";
import type { ServiceHost } from "./service_import.ts";
import { traceIn } from "./trace_headers.ts";

export interface Measured {
  readonly begun: Millis;
  readonly requester: object | undefined;
  /** The tracing headers, if they triggered the measurement. */
  readonly header: object | undefined;
}

/** The statuses of requests without a reply. */
const FAILURES = {
  "no reply subject": { status: 400, description: "Bad Request" },
  "the asker has gone": { status: 408, description: "Request Timeout" },
  "nobody there": { status: 503, description: "Service Unavailable" },
  "no reply in time": { status: 504, description: "Service Timeout" },
} as const;

interface Outcome {
  readonly status: number;
  readonly description?: string;
  readonly responder?: object | undefined;
  /** The service's own time in nanoseconds, if its server has reported it. */
  readonly service?: number;
}

export class LatencyReports {
  readonly #host: ServiceHost;
  readonly #account: Account;
  readonly #rules: Rules;

  constructor(host: ServiceHost, account: Account, rules: Rules) {
    this.#host = host;
    this.#account = account;
    this.#rules = rules;
  }

  /** Begins to measure a request. Returns `undefined` if it is not sampled. */
  begin({ payload, payloadStart, headerSize }: Message, requester: object | undefined): Measured | undefined {
    const { sampling } = this.#rules;
    const isChosen = sampling >= 100 || (sampling > 0 && this.#host.random.below(100) < sampling);
    const header = isChosen || headerSize === 0
      ? undefined
      : traceIn(textOf(payload, payloadStart, payloadStart + headerSize));
    return isChosen || header !== undefined ? { begun: this.#host.clock.now(), requester, header } : undefined;
  }

  replied(measured: Measured, { origin, subjectText }: Message): void {
    const responder = origin === undefined ? undefined : this.#host.requesterOf(origin, true);
    if (responder !== undefined) return this.#report(measured, { status: 200, responder });
    const took = this.#tookUntilNow(measured);
    this.#host.measures.of(subjectText, (remote) => this.#report(measured, { status: 200, ...remote }, took));
  }

  failed(measured: Measured, why: keyof typeof FAILURES): void {
    this.#report(measured, FAILURES[why]);
  }

  /** Nanoseconds. */
  #tookUntilNow({ begun }: Measured): number {
    return Math.max(0, Number(nanosFromMillis(this.#host.clock.now() - begun)));
  }

  #report(measured: Measured, { service, ...what }: Outcome, took = this.#tookUntilNow(measured)): void {
    const { clock, delivery } = this.#host;
    const { requester, header } = measured;
    const { rtt: near = 0 } = (requester ?? {}) as { rtt?: number };
    const { rtt: far = 0 } = (what.responder ?? {}) as { rtt?: number };
    const now = new Date(Number(clock.wall() / 1_000_000n));
    const report = {
      type: "io.nats.server.metric.v1.service_latency",
      ...{ id: this.#host.uniqueId(), timestamp: now.toISOString(), ...what, requestor: requester, header },
      start: new Date(now.getTime() - (took + near) / 1e6).toISOString(),
      service: service ?? Math.max(0, took - far),
      system: service === undefined ? 0 : Math.max(0, took - service - far),
      total: took + near,
    };
    const message = textMessage(utf8(this.#rules.subject), utf8(JSON.stringify(report)));
    const { name, cache } = this.#account;
    delivery.fromClient(name, cache.find(message.buffer, 0, message.subjectEnd), message);
  }
}

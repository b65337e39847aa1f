/** The origin of a mirror or source as a test scripts it: it answers the API, and delivers only when told to. */
import type { Inbound } from "../../../src/ports/message_bus.ts";
import type { Sequence } from "../../../src/protocol/units.ts";
import type { MemoryBus, MemoryNet } from "../virtual/memory_bus.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** How an origin treats a request for a sourcing consumer. */
export type OriginKind = "limits" | "work queue" | "first release" | "nats-server 2.12";

export interface RequestedConfig {
  readonly name?: string;
  readonly sourcing?: boolean;
  readonly headers_only?: boolean;
  readonly opt_start_seq?: Sequence;
  readonly deliver_subject: string;
  readonly inactive_threshold: number;
}

export class ScriptedOrigin {
  /** The sequences that the stream holds, in ascending order. */
  held: Sequence[] = [];
  /** The consumers that were created. */
  readonly created: RequestedConfig[] = [];
  readonly deleted: string[] = [];
  /** The `Nats-Last-Stream` of each flow control reply; 0 if it had none. */
  readonly acks: Sequence[] = [];
  /** The time that a lookup reports for a message. */
  storedAt: string | undefined;
  readonly #creationTimes: number[] = [];
  readonly #bus: MemoryBus;
  #number = 0;
  #requests = 0;

  constructor(readonly net: MemoryNet, readonly kind: OriginKind) {
    this.#bus = net.connect("origin");
    for (const subject of ["CONSUMER.CREATE.O", "CONSUMER.CREATE.O.*.>"]) {
      this.#serve(subject, (text) => this.#create(JSON.parse(text).config));
    }
    this.#serve(
      "CONSUMER.DELETE.O.*",
      (_text, subject) => ({ success: this.deleted.push(subject.split(".")[5]!) > 0 }),
    );
    this.#serve("STREAM.MSG.GET.O", (text) => {
      const seq = this.held.find((sequence) => sequence >= JSON.parse(text).seq);
      return seq === undefined ? { error: { code: 404, err_code: 10037 } } : { message: { seq, time: this.storedAt } };
    });
    this.#bus.subscribe("$JS.FC.>", ({ buffer, headersStart, payloadStart }) => {
      const headers = decoder.decode(buffer.subarray(headersStart, payloadStart));
      this.acks.push(Number(/Nats-Last-Stream: (\d+)/.exec(headers)?.[1] ?? 0));
    });
  }

  exportInfo(created?: string): void {
    this.#serve("STREAM.INFO.O", () => ({ created, state: { first_seq: this.held[0], last_seq: this.held.at(-1) } }));
  }

  /** The start sequences of the consumers, except those that were followed by another at once and so never read. */
  get starts(): Sequence[] {
    const times = this.#creationTimes;
    return this.created.filter((_, i) => i === 0 || times[i] !== times[i + 1]).map(({ opt_start_seq: start = 1 }) =>
      start
    );
  }

  deliver(sequences: readonly Sequence[], { subject = "o.x", headers = "", data = "data" } = {}): void {
    for (const sequence of sequences) {
      const pending = this.held.filter((each) => each > sequence).length;
      this.send(subject, `$JS.ACK.O.c.1.${sequence}.${++this.#number}.${sequence}000.${pending}`, headers, data);
    }
  }

  /** The next delivery is lost in transit. */
  lose(): void {
    this.#number++;
  }

  requestFlowControl(): void {
    this.send("status", `$JS.FC.O.c.${++this.#requests}`, "NATS/1.0 100 FlowControl Request\r\n\r\n");
  }

  heartbeat(): void {
    this.send("status", "", `NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: ${this.#number}\r\n\r\n`);
  }

  /** A heartbeat of a consumer that still waits for the reply to its last flow control request. */
  stalledHeartbeat(): void {
    const stalled = `Nats-Consumer-Stalled: $JS.FC.O.c.${this.#requests}\r\n`;
    this.send("status", "", `NATS/1.0 100 Idle Heartbeat\r\nNats-Last-Consumer: ${this.#number}\r\n${stalled}\r\n`);
  }

  send(subject: string, reply: string, headers: string, data = ""): void {
    const to = encoder.encode(this.created.at(-1)!.deliver_subject);
    const payload = encoder.encode(headers + data);
    this.#bus.publishAs(to, encoder.encode(subject), encoder.encode(reply), payload, 0, headers.length, payload.length);
  }

  #create(config: RequestedConfig | undefined): object {
    if (config === undefined) return { error: { code: 400, err_code: 10056 } };
    if (this.kind === "nats-server 2.12" && config.sourcing) return { error: { code: 400, err_code: 10025 } };
    // The consumers of a survey are not scripted.
    if (config.headers_only) return { error: { code: 400, err_code: 10026 } };
    this.created.push(config);
    this.#creationTimes.push(this.net.clock.now());
    this.#number = 0;
    const { name = "ephemeral", opt_start_seq: start = 1 } = config;
    return {
      name: this.kind === "limits" ? `${name}-suffix` : name,
      config: this.kind === "work queue" ? { ...this.created[0], ack_policy: "flow_control" } : config,
      delivered: { consumer_seq: 0, stream_seq: start - 1 },
      num_pending: this.held.filter((sequence) => sequence >= start).length,
    };
  }

  #serve(operation: string, handle: (text: string, subject: string) => object): void {
    this.#bus.subscribe(`$JS.API.${operation}`, (message: Inbound) => {
      const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, payloadStart, payloadEnd } = message;
      const text = (start: number, end: number) => decoder.decode(buffer.subarray(start, end));
      const reply = handle(text(payloadStart, payloadEnd), text(subjectStart, subjectEnd));
      this.#bus.publish(buffer.slice(replyStart, replyEnd), encoder.encode(JSON.stringify(reply)));
    });
  }
}

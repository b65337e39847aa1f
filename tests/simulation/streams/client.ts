/** A JetStream client that shares no code with the server. */
import type { BusSubscription, Inbound } from "../../../src/ports/message_bus.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import type { MemoryBus } from "../../support/virtual/memory_bus.ts";
import type { SeededRandom } from "../../support/seeded_random.ts";
import { Violation } from "../simulation.ts";
import type { Environment } from "./workload.ts";

export const NANOS_PER_MILLI = 1_000_000;
const TIMEOUT: Millis = 1_500;
const RETRY: Millis = 100;
const NOT_LEADER = 10008;
const SMALLEST = 10;
const LARGEST = 1_000_000;
const FILLER = 0x2e;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export type Headers = Readonly<Record<string, string | number>>;

export interface Message {
  readonly subject: string;
  readonly reply: string;
  /** The status code; 0 for an ordinary message. */
  readonly status: number;
  readonly headers: ReadonlyMap<string, string>;
  readonly data: Uint8Array;
}

/** The fields of API replies and publish acks that workloads read. */
export interface Reply {
  readonly error?: { readonly err_code: number; readonly description: string };
  readonly seq: Sequence;
  readonly config: Readonly<Record<string, unknown>>;
  readonly state: Readonly<Record<"messages" | "first_seq" | "last_seq" | "consumer_count", number>>;
  readonly mirror?: { readonly lag: number };
  readonly sources?: readonly { readonly lag: number }[];
  readonly ack_floor: { readonly stream_seq: Sequence };
  readonly num_pending: number;
  readonly num_ack_pending: number;
}

export interface StoredMessage {
  readonly sequence: Sequence;
  readonly subject: string;
  /** The id at the start of its payload. */
  readonly id: string;
  readonly headers: ReadonlyMap<string, string>;
}

/** Returns a size from 10 B to 1 MB. Most are small, so that a simulation stays fast. */
export function randomSize(random: SeededRandom): number {
  if (random.chance(0.02)) return random.pick([LARGEST, random.between(100_000, LARGEST)]);
  return random.chance(0.15) ? random.between(2_000, 40_000) : random.between(SMALLEST, 200);
}

/** A payload is its id, its size and filler, so that a reader can tell whether it is intact. */
export function payload(id: string, size = SMALLEST): Uint8Array {
  const length = Math.max(size, id.length + 4);
  const bytes = new Uint8Array(length).fill(FILLER);
  encoder.encodeInto(`${id} ${length} `, bytes);
  return bytes;
}

export function idOf(data: Uint8Array): string {
  const [id = "", size = ""] = decoder.decode(data.subarray(0, 40)).split(" ");
  const samples = [data.length >> 1, data.length - 1].filter((at) => at > id.length + size.length + 1);
  if (Number(size) === data.length && samples.every((at) => data[at] === FILLER)) return id;
  throw new Violation("stored once", `the payload of ${id} is corrupt: it has ${data.length} of ${size} bytes`);
}

export function parseAckSubject(subject: string) {
  const [, , stream = "", consumer = "", deliveries, sequence, number] = subject.split(".");
  return { stream, consumer, deliveries: Number(deliveries), sequence: Number(sequence), number: Number(number) };
}

export function jsonOf({ data }: Message): Reply {
  return JSON.parse(decoder.decode(data));
}

export class Client {
  readonly random: SeededRandom;
  readonly #environment: Environment;
  readonly #bus: MemoryBus;
  #inboxes = 0;

  constructor(environment: Environment, readonly name: string, site = "edge") {
    this.#environment = environment;
    this.#bus = environment.net.connect(`${site}/client/${name}`);
    this.random = environment.random.fork();
  }

  newInbox(): string {
    return `_INBOX.${this.name}.${++this.#inboxes}`;
  }

  /** Sleeps for a random time up to `longest`. */
  pause(longest: Millis): Promise<void> {
    return this.#environment.sleep(this.random.between(1, longest));
  }

  subscribe(subject: string, handle: (message: Message) => void): BusSubscription {
    return this.#bus.subscribe(subject, (inbound) => {
      try {
        handle(messageOf(inbound));
      } catch (error) {
        this.#environment.fail(error);
      }
    });
  }

  /** Returns whether anybody subscribes to the subject. */
  send(subject: string, reply: string, body: Uint8Array | string = "", headers: Headers = {}): boolean {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join("");
    const head = encoder.encode(lines === "" ? "" : `NATS/1.0\r\n${lines}\r\n`);
    const data = typeof body === "string" ? encoder.encode(body) : body;
    const bytes = new Uint8Array(head.length + data.length);
    bytes.set(head);
    bytes.set(data, head.length);
    const to = encoder.encode(subject);
    return this.#bus.publishAs(to, to, encoder.encode(reply), bytes, 0, head.length, bytes.length);
  }

  /** Sends one request. Returns `undefined` after a timeout, or if there are no responders. */
  request(subject: string, body: Uint8Array | string = "", headers: Headers = {}): Promise<Message | undefined> {
    const { clock } = this.#environment;
    const inbox = this.newInbox();
    return new Promise((resolve) => {
      const finish = (reply?: Message) => {
        cancel();
        subscription.unsubscribe();
        resolve(reply?.status === 503 ? undefined : reply);
      };
      const subscription = this.subscribe(inbox, finish);
      const cancel = clock.wakeAt(clock.now() + TIMEOUT, finish);
      if (!this.send(subject, inbox, body, headers)) finish();
    });
  }

  /** Repeats a request until it gets a reply. */
  async insist(subject: string, body: Uint8Array | string = "", headers: Headers = {}): Promise<Message> {
    for (;; await this.#environment.sleep(RETRY)) {
      const reply = await this.request(subject, body, headers);
      if (reply !== undefined) return reply;
    }
  }

  /** Repeats an API request until a leader replies. The reply may be an error. */
  async tryApi(operation: string, body?: object): Promise<Reply> {
    for (;; await this.#environment.sleep(RETRY)) {
      const reply = jsonOf(await this.insist(`$JS.API.${operation}`, body === undefined ? "" : JSON.stringify(body)));
      if (reply.error?.err_code !== NOT_LEADER) return reply;
    }
  }

  async api(operation: string, body?: object): Promise<Reply> {
    const reply = await this.tryApi(operation, body);
    if (reply.error !== undefined) throw new Violation("recovery", `${operation}: ${reply.error.description}`);
    return reply;
  }

  createStream(name: string, config: object): Promise<Reply> {
    return this.api(`STREAM.CREATE.${name}`, { name, allow_direct: true, ...config });
  }

  createConsumer(stream: string, name: string, config: object): Promise<Reply> {
    const request = { stream_name: stream, config: { durable_name: name, ...config } };
    return this.api(`CONSUMER.CREATE.${stream}.${name}`, request);
  }

  /** Repeats a publish under its id until it is acknowledged or refused. */
  async publish(subject: string, id: string, size = SMALLEST, headers: Headers = {}): Promise<Reply> {
    const reply = jsonOf(await this.insist(subject, payload(id, size), { "Nats-Msg-Id": id, ...headers }));
    this.#environment.note(`${this.name}: ${id} (${size} B) on ${subject}: ${reply.error?.description ?? reply.seq}`);
    return reply;
  }

  /** Sends one pull request, and unsubscribes when it ends or after `timeout`. */
  pull(stream: string, consumer: string, request: { batch: number; max_bytes?: number }, timeout: Millis = 400) {
    const { clock } = this.#environment;
    const inbox = this.newInbox();
    const messages: Message[] = [];
    return new Promise<Message[]>((resolve) => {
      const finish = () => {
        cancel();
        subscription.unsubscribe();
        resolve(messages);
      };
      const subscription = this.subscribe(inbox, (message) => {
        if (message.status !== 0) return finish();
        idOf(message.data);
        if (messages.push(message) === request.batch) finish();
      });
      const cancel = clock.wakeAt(clock.now() + timeout, finish);
      const body = JSON.stringify({ ...request, expires: 300 * NANOS_PER_MILLI });
      this.send(`$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`, inbox, body);
    });
  }

  /** Returns the result of a direct get; `undefined` if there is no such message. */
  async get(stream: string, request: object): Promise<StoredMessage | undefined> {
    const ask = () => this.insist(`$JS.API.DIRECT.GET.${stream}`, JSON.stringify(request));
    let reply = await ask();
    // A server without a free file descriptor cannot read.
    for (; reply.status === 500 && this.#environment.isFaulty(); reply = await ask()) await this.pause(100);
    const { status, headers, data } = reply;
    if (status === 404) return undefined;
    if (status !== 0) throw new Violation("recovery", `a direct get from ${stream} ended with status ${status}`);
    return {
      sequence: Number(headers.get("Nats-Sequence")),
      subject: headers.get("Nats-Subject")!,
      id: idOf(data),
      headers,
    };
  }

  /** Reads all messages of a stream without a consumer. */
  async read(stream: string): Promise<StoredMessage[]> {
    const messages: StoredMessage[] = [];
    for (;;) {
      const message = await this.get(stream, { seq: (messages.at(-1)?.sequence ?? 0) + 1, next_by_subj: ">" });
      if (message === undefined) return messages;
      messages.push(message);
    }
  }
}

function messageOf(inbound: Inbound): Message {
  const { buffer, subjectStart, subjectEnd, replyStart, replyEnd, headersStart, payloadStart, payloadEnd } = inbound;
  const text = (start: number, end: number) => decoder.decode(buffer.subarray(start, end));
  const [version = "", ...lines] = text(headersStart, payloadStart).split("\r\n");
  const pairs = lines.map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 2)] as const);
  return {
    subject: text(subjectStart, subjectEnd),
    reply: text(replyStart, replyEnd),
    status: inbound.noResponders ? 503 : Number(version.split(" ")[1] ?? 0),
    headers: new Map(pairs.filter(([name]) => name !== "")),
    data: buffer.slice(payloadStart, payloadEnd),
  };
}

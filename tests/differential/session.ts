/** One client connection that runs a history against one server and records what the server sends. */
import { headers, type Msg, type MsgHdrs, type NatsConnection, type Subscription } from "@nats-io/transport-node";
import { matches } from "../../src/protocol/subjects/subjects.ts";
import { type Fields, type Json, type Message, originOf, type Spelling, type Step } from "./history.ts";
import { describeMessage, normalize } from "./observation.ts";
import { DUE_SCHEDULE } from "./schedule_generator.ts";
import { connectTo } from "./servers.ts";
import { spell } from "./spellings.ts";

const REPLY_TIMEOUT_MS = 60_000;
/** The wait for the no-responders status of a publish that the stream does not capture. */
const NO_RESPONDERS_TIMEOUT_MS = 2_000;
/** A mirror or source may wait for seconds before it looks for its origin again. */
const COPY_TIMEOUT_MS = 20_000;

interface Delivery {
  readonly ackSubject: string;
  acknowledged: boolean;
}

/** What the session knows of a consumer name. */
interface ConsumerState {
  /** The last configuration that the server accepted; `undefined` while the consumer does not exist. */
  config: Fields | undefined;
  deliveries: Delivery[];
  readonly inboxes: Subscription[];
  push: Subscription | undefined;
}

export class Session {
  /** The requests sent so far, one line each, with their placeholders resolved. */
  readonly transcript: string[] = [];
  /** The subject of every message that the stream accepted, by sequence. */
  readonly published = new Map<number, string>();
  readonly #connection: NatsConnection;
  readonly #stream: string;
  readonly #prefix: string;
  readonly #consumers = new Map<string, ConsumerState>();
  readonly #replies = new Map<string, (reply: Msg) => void>();
  #streamConfig: Fields | undefined;
  /** Set if the stream mirrors or sources another one. */
  #originConfig: Fields | undefined;
  #isResumed = false;
  #spelling: Spelling | undefined;
  #awaited: { readonly inbox: string; readonly resolve: () => void } | undefined;
  #lastSequence = 0;
  #requests = 0;
  #inboxes = 0;
  /** Replies and deliveries since the current step began, by inbox. Only the order within an inbox is defined. */
  #received: Record<string, Json[]> = {};

  private constructor(connection: NatsConnection, stream: string, prefix: string) {
    this.#prefix = prefix;
    this.#connection = connection;
    this.#stream = stream;
    connection.subscribe(`reply.${stream}.*`, {
      callback: (_error, reply) => this.#replies.get(reply.subject)?.(reply),
    });
    this.#listen(`${prefix}out.>`, "republished");
    connection.subscribe(`fast.${stream}.>`, {
      callback: (_error, reply) => void (this.#received.fast ??= []).push(bodyOf(reply)),
    });
  }

  /**
   * `stream` must be a name that the server has not seen, so that nothing is left over from another history. `prefix` precedes
   * the subjects of the history.
   */
  static async open(url: string, stream: string, prefix = ""): Promise<Session> {
    return new Session(await connectTo(url), stream, prefix);
  }

  /** Returns a session that continues this one's history on a server that has the stream. It has no subscriptions. */
  async resumeAt(url: string): Promise<Session> {
    const next = await Session.open(url, this.#stream, this.#prefix);
    next.transcript.push(...this.transcript, "(the stream is moved)");
    for (const [sequence, subject] of this.published) next.published.set(sequence, subject);
    for (const [name, { config, deliveries }] of this.#consumers) {
      Object.assign(next.#consumer(name), { config, deliveries: structuredClone(deliveries) });
    }
    [next.#streamConfig, next.#originConfig] = [this.#streamConfig, this.#originConfig];
    [next.#lastSequence, next.#inboxes] = [this.#lastSequence, this.#inboxes];
    next.#isResumed = true;
    return next;
  }

  /** Returns the stored messages with their timestamps. */
  async messages(): Promise<Fields[]> {
    const messages: Fields[] = [];
    for (let seq = 1;; seq = Number(messages.at(-1)?.seq) + 1) {
      const { message } = await this.#query(`STREAM.MSG.GET.${this.#stream}`, { seq, next_by_subj: ">" });
      if (message === undefined) return messages;
      messages.push(message as Fields);
    }
  }

  /** Keeps the stream. */
  disconnect(): Promise<void> {
    return this.#connection.close();
  }

  /** Sends the step and waits for the replies that every server must send. Others show up in {@link observe}. */
  async perform(step: Step): Promise<void> {
    this.#received = {};
    this.#spelling = step.spelling;
    const stream = this.#stream;
    switch (step.kind) {
      case "create stream":
      case "update stream": {
        const config = merge({ name: stream, ...this.#streamConfig }, step.fields);
        const verb = step.kind === "create stream" ? "CREATE" : "UPDATE";
        if (await this.#api(`STREAM.${verb}.${stream}`, config)) this.#streamConfig = config;
        return;
      }
      case "create origin":
        this.#originConfig = { name: originOf(stream), ...step.fields };
        return void await this.#api(`STREAM.CREATE.${originOf(stream)}`, this.#originConfig);
      case "purge":
        return void await this.#api(`STREAM.PURGE.${stream}`, await this.#resolve(step.fields));
      case "delete message":
        return void await this.#api(`STREAM.MSG.DELETE.${stream}`, await this.#resolve(step.fields));
      case "get":
        return void await this.#api(`STREAM.MSG.GET.${stream}`, await this.#resolve(step.fields));
      case "direct get":
        return void this.#send(`$JS.API.DIRECT.GET.${stream}`, this.#textOf(await this.#resolve(step.fields)));
      case "publish":
        return step.messages[0]?.fast === undefined
          ? this.#publish(step.messages)
          : this.#publishFast(step.messages[0]);
      default:
        return this.#performOnConsumer(step);
    }
  }

  /** Returns what the current step has caused so far, and the present stream info and consumer info. */
  async observe(): Promise<Fields> {
    const names = [...this.#consumers].filter(([, { config }]) => config !== undefined).map(([name]) => name);
    const [stream, ...consumers] = await Promise.all([
      this.#query(`STREAM.INFO.${this.#stream}`, { deleted_details: true, subjects_filter: ">" }),
      ...names.map((name) => this.#query(`CONSUMER.INFO.${this.#stream}.${name}`, {})),
    ]);
    this.#lastSequence = (stream.state as Fields | undefined)?.last_seq as number | undefined ?? 0;
    const infos = Object.fromEntries(names.map((name, i) => [name, consumers[i]!]));
    return normalize({ received: this.#received, stream, consumers: infos }, this.#stream) as Fields;
  }

  /** Deletes the stream and disconnects. */
  async close(): Promise<void> {
    try {
      await this.#query(`STREAM.DELETE.${this.#stream}`, {});
    } finally {
      await this.#connection.close();
    }
  }

  async #performOnConsumer(step: Extract<Step, { consumer: string }>): Promise<void> {
    const path = `${this.#stream}.${step.consumer}`;
    const consumer = this.#consumer(step.consumer);
    switch (step.kind) {
      case "create consumer":
      case "update consumer": {
        const creates = step.kind === "create consumer";
        const base = { durable_name: step.consumer, ...(creates ? {} : consumer.config) };
        const config = merge(base, await this.#resolve(step.fields));
        const request = { stream_name: this.#stream, config, action: creates ? "create" : "update" };
        if (await this.#api(`CONSUMER.CREATE.${path}`, request)) consumer.config = config;
        return;
      }
      case "delete consumer":
        await this.#api(`CONSUMER.DELETE.${path}`, {});
        consumer.config = undefined;
        consumer.deliveries = [];
        return;
      case "pause":
        return void await this.#api(`CONSUMER.PAUSE.${path}`, step.fields);
      case "reset":
        // nats-server does not reply if the consumer does not exist.
        if (consumer.config === undefined) return;
        if (await this.#api(`CONSUMER.RESET.${path}`, await this.#resolve(step.fields))) consumer.deliveries = [];
        return;
      case "pull":
        if (consumer.config === undefined) return;
        consumer.inboxes.push(this.#send(`$JS.API.CONSUMER.MSG.NEXT.${path}`, this.#textOf(step.fields), consumer));
        return;
      case "ack": {
        const candidates = consumer.deliveries.filter(({ acknowledged }) => step.repeat || !acknowledged);
        const delivery = candidates.at(-1 - step.back % candidates.length);
        if (delivery === undefined) return;
        delivery.acknowledged ||= step.body !== "+WPI";
        consumer.inboxes.push(this.#send(delivery.ackSubject, step.body, consumer));
        if (this.#isResumed && !step.body.startsWith("+NXT")) await this.#awaitConfirmation();
        return;
      }
      case "subscribe":
        this.#note(`subscribe to push.${step.consumer}`);
        consumer.push ??= this.#listen(`${this.#prefix}push.${step.consumer}`, `push ${step.consumer}`, consumer);
        return this.#connection.flush();
      case "unsubscribe":
        this.#note(`unsubscribe from push.${step.consumer} and from the inboxes of ${step.consumer}`);
        for (const subscription of [...consumer.inboxes.splice(0), consumer.push]) subscription?.unsubscribe();
        consumer.push = undefined;
        return this.#connection.flush();
    }
  }

  #consumer(name: string): ConsumerState {
    if (!this.#consumers.has(name)) {
      this.#consumers.set(name, { config: undefined, deliveries: [], inboxes: [], push: undefined });
    }
    return this.#consumers.get(name)!;
  }

  async #publish(messages: readonly Message[]): Promise<void> {
    const resolved = await Promise.all(messages.map(({ fields, subject }) => this.#resolve(fields, subject)));
    const replies = await Promise.all(messages.map(({ subject, size }, i) => {
      const fields = resolved[i]!;
      const shown = Object.keys(fields).length > 0 ? ` ${JSON.stringify(fields)}` : "";
      this.#note(`publish ${subject}, ${size} bytes${shown}${i > 0 ? " (pipelined)" : ""}`);
      const isCaptured = (((this.#originConfig ?? this.#streamConfig)?.subjects ?? []) as string[]).some((each) =>
        matches(each, subject)
      );
      const data = String(this.transcript.length % 10).repeat(size);
      return this.#request(subject, data, fields, isCaptured ? REPLY_TIMEOUT_MS : NO_RESPONDERS_TIMEOUT_MS);
    }));
    const acks = this.#received.reply = replies.map((reply): Fields =>
      reply === undefined ? { error: "timeout" } : bodyOf(reply)
    );
    for (const [i, { seq, duplicate }] of acks.entries()) {
      if (typeof seq !== "number" || seq === 0 || duplicate) continue;
      this.published.set(seq, messages[i]!.subject);
      if (messages[i]!.fields["Nats-Schedule"] === DUE_SCHEDULE) await this.#awaitFiring(seq);
      if (this.#originConfig !== undefined) await this.#awaitCopy(seq);
    }
  }

  /** A confirmation follows an fsync, so two of these servers can look equal and stable before either has sent it. */
  async #awaitConfirmation(): Promise<void> {
    const confirmed = Promise.withResolvers<void>();
    const timer = setTimeout(confirmed.resolve, NO_RESPONDERS_TIMEOUT_MS);
    this.#awaited = { inbox: `inbox${this.#inboxes}`, resolve: confirmed.resolve };
    await confirmed.promise;
    clearTimeout(timer);
  }

  /** The stream copies every message of its origin, so their sequences are the same. */
  async #awaitCopy(seq: number): Promise<void> {
    for (const end = performance.now() + COPY_TIMEOUT_MS; performance.now() < end;) {
      const { state } = await this.#query(`STREAM.INFO.${this.#stream}`, {});
      if (state === undefined || Number((state as Fields).last_seq) >= seq) return;
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  }

  /** Two servers that have both not fired yet would look equal and stable. A schedule is removed when it fires. */
  async #awaitFiring(seq: number): Promise<void> {
    const end = performance.now() + REPLY_TIMEOUT_MS;
    while (performance.now() < end) {
      if ((await this.#query(`STREAM.MSG.GET.${this.#stream}`, { seq })).error !== undefined) return;
    }
  }

  /** A message of a fast batch has any number of replies. */
  async #publishFast({ subject, size, fields, fast }: Message): Promise<void> {
    const resolved = await this.#resolve(fields, subject);
    this.#note(`publish ${subject}, ${size} bytes ${JSON.stringify(resolved)} -> ${fast}`);
    const reply = `fast.${this.#stream}.${fast}.$FI`;
    this.#connection.publish(subject, "f".repeat(size), { reply, ...headersOf(resolved) });
  }

  /** Sends an API request as part of the history. Returns whether it succeeded. */
  async #api(operation: string, request: Fields): Promise<boolean> {
    // nats-server refuses `null` where a request has no fields at all.
    const isPlain = this.#spelling === undefined || operation.startsWith("CONSUMER.DELETE.");
    this.#note(`${operation} ${isPlain ? JSON.stringify(request) : this.#textOf(request)}`);
    const reply = await this.#query(operation, isPlain ? request : this.#textOf(request));
    // A reply with a consumer's counters races with the first deliveries. `observe` reads them once they are stable.
    const racing = operation.startsWith("CONSUMER.CREATE.") && (request.config as Fields).deliver_subject !== undefined;
    this.#received.reply = [racing && reply.error === undefined ? { config: reply.config ?? null } : reply];
    return reply.error === undefined;
  }

  #textOf(request: Fields): string {
    return this.#spelling === undefined ? JSON.stringify(request) : spell(request, this.#spelling);
  }

  async #query(operation: string, request: Fields | string): Promise<Fields> {
    const body = typeof request === "string"
      ? request
      : Object.keys(request).length === 0
      ? ""
      : JSON.stringify(request);
    const reply = await this.#request(`$JS.API.${operation}`, body, {}, REPLY_TIMEOUT_MS);
    if (reply !== undefined) return bodyOf(reply);
    throw new Error(
      `${this.#connection.getServer()} did not reply to ${operation} after\n${this.transcript.join("\n")}`,
    );
  }

  /** Returns `undefined` on a timeout. */
  async #request(subject: string, body: string, fields: Fields, timeoutMs: number): Promise<Msg | undefined> {
    const reply = `reply.${this.#stream}.${this.#requests++}`;
    const replied = new Promise<Msg>((resolve) => this.#replies.set(reply, resolve));
    this.#connection.publish(subject, body, { reply, ...headersOf(fields) });
    const timeout = Promise.withResolvers<undefined>();
    const timer = setTimeout(() => timeout.resolve(undefined), timeoutMs);
    const message = await Promise.race([replied, timeout.promise]);
    clearTimeout(timer);
    this.#replies.delete(reply);
    return message;
  }

  /** Sends a request that has any number of replies, now or during later steps. */
  #send(subject: string, body: string, consumer?: ConsumerState): Subscription {
    const name = `inbox${++this.#inboxes}`;
    const reply = `${name}.${this.#stream}`;
    const subscription = this.#listen(reply, name, consumer);
    this.#note(`${subject} ${body} -> ${name}`);
    this.#connection.publish(subject, body, { reply });
    return subscription;
  }

  #listen(subject: string, name: string, consumer?: ConsumerState): Subscription {
    return this.#connection.subscribe(subject, {
      callback: (_error, message) => {
        (this.#received[name] ??= []).push(describeMessage(message));
        if (name === this.#awaited?.inbox) this.#awaited.resolve();
        if (!message.reply?.startsWith("$JS.ACK.") || consumer === undefined) return;
        // Inboxes interleave freely, so the consumer sequence defines the order that `ack` steps count in.
        consumer.deliveries.push({ ackSubject: message.reply, acknowledged: false });
        consumer.deliveries.sort((a, b) => consumerSequence(a) - consumerSequence(b));
      },
    });
  }

  async #resolve(fields: Fields, subject = ""): Promise<Fields> {
    const resolved = { ...fields };
    for (const [name, value] of Object.entries(fields)) {
      if (value === "@subject") resolved[name] = [...this.published].findLast(([, each]) => each === subject)?.[0] ?? 0;
      const [, what, offset] = /^@(last|time)([+-]\d+)$/.exec(String(value)) ?? [];
      if (what === undefined) continue;
      const sequence = Math.max(this.#lastSequence + Number(offset), name.startsWith("Nats-") ? 0 : 1);
      resolved[name] = what === "last" ? sequence : await this.#timestampOf(sequence);
    }
    return resolved;
  }

  /** Returns a time before all messages if the message does not exist. */
  async #timestampOf(seq: number): Promise<Json> {
    const { message } = await this.#query(`STREAM.MSG.GET.${this.#stream}`, { seq });
    this.#note(`(the next time is ${message === undefined ? "before all messages" : `that of message ${seq}`})`);
    return (message as Fields | undefined)?.time ?? "2001-01-01T00:00:00Z";
  }

  #note(line: string): void {
    this.transcript.push(line.replaceAll(this.#stream, "S"));
  }
}

/** `null` removes a field. */
function merge(base: Fields, changes: Fields): Fields {
  return Object.fromEntries(Object.entries({ ...base, ...changes }).filter(([, value]) => value !== null));
}

function headersOf(fields: Fields): { headers?: MsgHdrs } {
  const block = headers();
  for (const [name, value] of Object.entries(fields)) block.set(name, String(value));
  return block.keys().length > 0 ? { headers: block } : {};
}

function bodyOf(reply: Msg): Fields {
  return reply.data.length === 0 ? { error: { ...describeMessage(reply), subject: "<inbox>" } } : reply.json<Fields>();
}

function consumerSequence({ ackSubject }: Delivery): number {
  return Number(ackSubject.split(".").at(-3));
}

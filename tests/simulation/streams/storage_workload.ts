/**
 * Workers that acknowledge, reject and ignore messages of a work queue, an interest stream, a queue with dead letters and
 * a mirrored stream; a STAN durable; and an operator who creates, purges and deletes. Each request is sent once.
 */
import { Forgotten, Gone, SimulatedClient } from "../servers/simulated_client.ts";
import { Client, idOf, jsonOf, type Message, NANOS_PER_MILLI, payload } from "./client.ts";
import { ConsumerModel, Lifetime, StreamModel, type Told, violated } from "./storage_model.ts";
import { converge, type Environment } from "./workload.ts";

const ACK_WAIT = 700 * NANOS_PER_MILLI;
const WORKERS = [
  { stream: "queue", name: "limited", config: { max_deliver: 2 } },
  { stream: "events", name: "limited", config: { max_deliver: 2 } },
  { stream: "events", name: "filtered", config: { filter_subject: "events.ä" } },
  { stream: "jobs", name: "burying", config: { max_deliver: 2, metadata: { "nss.dead_letter": "dead.jobs" } } },
  { stream: "log", name: "reader", config: {} },
] as const;
const RETENTION = { queue: "workqueue", events: "interest", jobs: "workqueue", log: "limits" } as const;

/** No worker with `max_deliver` ever acknowledges such a message. */
const isPoison = (id: string) => Number(id.replace(/\D/g, "")) % 4 === 0;

function toldBy(reply: Message | undefined): Told {
  return reply === undefined ? "unknown" : jsonOf(reply).error === undefined ? "done" : "refused";
}

export class StorageWorkload {
  readonly #environment: Environment;
  readonly #admin: Client;
  readonly #streams = new Map(
    Object.entries(RETENTION).map(([name, kind]) => [name, new StreamModel(name, kind !== "limits")]),
  );
  readonly #channel = new StreamModel("the STAN channel", false);
  /** By the API request that tells whether it exists. */
  readonly #assets = new Map<string, Lifetime>();
  /** The messages of the streams among the assets. */
  readonly #deletable = new Map<string, StreamModel>();
  /** The dead letters that the operator has read, by their sequences, and the highest that a purge has removed. */
  readonly #letters = new Map<number, string>();
  #purgedLetters = 0;
  #mayBePurged = 0;
  readonly #writers: Promise<void>[] = [];
  #isDrained = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#admin = new Client(environment, "admin");
  }

  async start(): Promise<void> {
    const { spawn } = this.#environment;
    const client = (name: string) => new Client(this.#environment, name);
    for (const [name, retention] of Object.entries(RETENTION)) {
      await this.#admin.createStream(name, { subjects: [`${name}.>`], retention });
    }
    await this.#admin.createStream("dead", { subjects: ["dead.>"] });
    await this.#admin.createStream("copy", { mirror: { name: "log" } });
    await this.#admin.createStream("scratch", { subjects: ["scratch.>"] });
    this.#streams.set("scratch", new StreamModel("scratch", false));
    for (const { stream, name, config } of WORKERS) {
      await this.#admin.createConsumer(stream, name, { ack_policy: "explicit", ack_wait: ACK_WAIT, ...config });
      const wants = (subject: string) => !("filter_subject" in config) || subject === config.filter_subject;
      const model = new ConsumerModel(`${stream}/${name}`, wants, name === "limited");
      this.#streams.get(stream)!.consumers.push(model);
      spawn(() => this.#work(client(`${stream}-${name}`), stream, name, model, "max_deliver" in config));
    }
    await this.#startDurable();
    for (const name of Object.keys(RETENTION)) this.#writers.push(spawn(() => this.#produce(client(name), name)));
    this.#writers.push(spawn(() => this.#remove(client("remover"))), spawn(() => this.#administer(client("operator"))));
  }

  /** Waits until the workers have had every message, and stops them. */
  async drain(): Promise<void> {
    await Promise.all(this.#writers);
    const problem = await converge(this.#environment, async () => {
      await this.#readLetters(this.#admin);
      const buried = new Set(this.#letters.values());
      for (const model of [...this.#streams.values(), this.#channel]) {
        const skipped = model.findSkipped((id) => model.name === "jobs" && buried.has(id));
        if (skipped !== undefined) return skipped;
      }
      for (const { stream, name } of WORKERS) {
        const { num_pending: unsent, num_ack_pending: pending } = await this.#admin.api(
          `CONSUMER.INFO.${stream}.${name}`,
        );
        if (unsent + pending > 0) return `${stream}/${name} has ${unsent} undelivered and ${pending} pending messages`;
      }
      const { messages } = (await this.#admin.api("STREAM.INFO.jobs")).state;
      return messages === 0 ? undefined : `${messages} jobs are neither done nor dead letters`;
    });
    if (problem !== undefined) violated("no message is skipped", problem);
    await this.#checkLetterCount();
    // The disk has space again, so the server must have resumed by itself.
    const refusal = await converge(
      this.#environment,
      async () => (await this.#admin.publish("log.a", "last")).error?.description,
    );
    if (refusal !== undefined) violated("recovery", `a publish is still refused: ${refusal}`);
    this.#isDrained = true;
  }

  async #checkLetterCount(): Promise<void> {
    const stored = await this.#readLetters(this.#admin);
    const { messages } = (await this.#admin.api("STREAM.INFO.dead")).state;
    if (messages !== stored) violated("dead letters", `the stream counts ${messages} letters, and has ${stored}`);
  }

  async verify(): Promise<void> {
    const idsIn = async (stream: string) => (await this.#admin.read(stream)).map(({ id }) => id);
    await this.#checkLetterCount();
    const buried = new Set(this.#letters.values());
    // A letter that was purged before its original's ack was durable is no evidence after a crash, and is repeated.
    const kept = [...this.#letters].filter(([sequence]) => sequence > this.#mayBePurged).map(([, id]) => id);
    if (new Set(kept).size < kept.length) violated("dead letters", `a letter is repeated: ${[...this.#letters]}`);
    for (const [name, model] of this.#streams) {
      model.check(await idsIn(name), (id) => name === "jobs" && buried.has(id));
    }
    for (const [request, asset] of this.#assets) asset.check((await this.#admin.tryApi(request)).error === undefined);
    for (const [name, model] of this.#deletable) {
      if ((await this.#admin.tryApi(`STREAM.INFO.${name}`)).error === undefined) model.check(await idsIn(name));
      else {
        await this.#admin.createStream(name, { subjects: [`${name}.*`] });
        const left = await idsIn(name);
        if (left.length > 0) violated("a reply is true", `${left} outlived the deletion of ${name}`);
      }
    }
    const incomplete = await converge(this.#environment, async () => {
      const [log, copy] = [await idsIn("log"), await idsIn("copy")];
      return log.join() === copy.join() ? undefined : `the mirror has ${copy}, and its origin ${log}`;
    });
    if (incomplete !== undefined) violated("copies are complete", incomplete);
  }

  async #publish(client: Client, stream: StreamModel, subject: string, id: string): Promise<void> {
    const message = stream.publishing(id, subject);
    const size = client.random.chance(0.01) ? 300_000 : client.random.between(10, 400);
    message.created = toldBy(await client.request(subject, payload(id, size)));
    this.#environment.note(`${message.name}: ${message.created}`);
  }

  async #produce(client: Client, stream: string): Promise<void> {
    const { random } = client;
    const model = this.#streams.get(stream)!;
    for (let n = 0; this.#environment.isFaulty(); await client.pause(400)) {
      const subjects = Array.from({ length: random.between(1, 5) }, () => `${stream}.${random.pick(["ä", "b"])}`);
      await Promise.all(subjects.map((subject) => this.#publish(client, model, subject, `${stream[0]}${++n}`)));
    }
  }

  async #work(client: Client, stream: string, name: string, model: ConsumerModel, fails: boolean): Promise<void> {
    const { random } = client;
    const { isFaulty, note, spawn } = this.#environment;
    for (; !this.#isDrained; await client.pause(isFaulty() ? 300 : 20)) {
      const checkDelivery = model.pulling();
      for (const { data, reply } of await client.pull(stream, name, { batch: random.between(1, 8) })) {
        const id = idOf(data);
        checkDelivery(id);
        this.#streams.get(stream)!.seen(id);
        const isFailing = (fails && isPoison(id)) || (isFaulty() && random.chance(0.2));
        const action = random.pick(isFailing ? ["-NAK", "nothing"] : ["+ACK", "confirmed", "+TERM"]);
        note(`${model.name} gets ${id} (${reply.split(".").slice(4, 7).join(" ")}): ${action}`);
        if (!isFailing) model.acked.add(id);
        if (action === "confirmed") {
          spawn(async () =>
            void (await client.request(reply, "+ACK") && (note(`${model.name}: ${id} confirmed`), model.confirmed(id)))
          );
        } else if (action !== "nothing") client.send(reply, "", action);
      }
    }
  }

  async #startDurable(): Promise<void> {
    const { net, clock, note, spawn, isFaulty, sleep } = this.#environment;
    const random = this.#environment.random.fork();
    const client = new SimulatedClient("stan", { connect: () => net.connect("edge/client/stan") }, clock, note);
    const model = new ConsumerModel("the durable", () => true, false);
    this.#channel.consumers.push(model);
    const wanted = { channel: "orders", durable: "d", queue: "", maxInFlight: 20, ackWaitInSecs: 1, startPosition: 4 };
    const subscribe = async () => {
      await client.connect();
      await client.subscribe(wanted, (_sequence, id) => {
        this.#channel.seen(id);
        if (isFaulty() && random.chance(0.5)) return undefined;
        model.acked.add(id);
        return 0;
      });
    };
    await subscribe();
    this.#writers.push(spawn(async () => {
      for (let n = 1; isFaulty(); n++, await sleep(random.between(1, 150))) {
        const message = this.#channel.publishing(`o${n}`, "orders");
        const result = await client.publish("orders", `o${n}`, `guid${n}`, 1_000);
        message.created = result === "acked" ? "done" : result === "refused" ? "refused" : "unknown";
        note(`${message.name}: ${message.created}`);
      }
    }));
    // A server may forget a client whose record it could not write.
    spawn(async () => {
      for (; !this.#isDrained; await sleep(1_000)) {
        if (!await client.isForgotten()) continue;
        client.vanish();
        await subscribe().catch((error) =>
          error instanceof Gone || error instanceof Forgotten || Promise.reject(error)
        );
      }
    });
  }

  async #ask(client: Client, request: string, body: object): Promise<Told> {
    const reply = await client.request(`$JS.API.${request}`, JSON.stringify(body));
    this.#environment.note(
      `${request} ${JSON.stringify(body)}: ${toldBy(reply)} ${reply && jsonOf(reply).error?.description || ""}`,
    );
    return toldBy(reply);
  }

  /** Publishes a few messages on two new subjects, and purges one of them. */
  async #remove(client: Client): Promise<void> {
    const model = this.#streams.get("scratch")!;
    for (let n = 0; this.#environment.isFaulty(); n++, await client.pause(800)) {
      const ids = [0, 1, 2, 3, 4].map((i) => `s${n}-${i}`);
      // The oldest messages are among those purged, so that the store can evict them.
      const subjectOf = (i: number) => `scratch.${n}.${i === 2 ? "kept" : "purged"}`;
      await Promise.all(ids.map((id, i) => this.#publish(client, model, subjectOf(i), id)));
      for (const part of client.random.chance(0.5) ? ["purged"] : ["purged", "kept"]) {
        // A publish without a reply may arrive later than the purge.
        const matching = ids.filter((id, i) =>
          subjectOf(i).endsWith(part) && model.messages.get(id)!.created !== "unknown"
        );
        model.removal(matching, await this.#ask(client, "STREAM.PURGE.scratch", { filter: `scratch.${n}.${part}` }));
      }
    }
  }

  async #administer(client: Client): Promise<void> {
    const { random } = client;
    for (let n = 0; this.#environment.isFaulty(); n++, await client.pause(500)) {
      const [kind, name] = random.chance(0.7) ? ["CONSUMER", `log.c${n}`] : ["STREAM", `t${n}`];
      const asset = new Lifetime(`${kind} ${name}`);
      const config = kind === "STREAM"
        ? { name, subjects: [`${name}.*`], allow_direct: true }
        : { stream_name: "log", config: { durable_name: `c${n}` } };
      this.#assets.set(`${kind}.INFO.${name}`, asset);
      asset.created = await this.#ask(client, `${kind}.CREATE.${name}`, config);
      if (kind === "STREAM" && asset.created === "done") await this.#fill(client, name);
      const [request, earlier] = random.pick([...this.#assets]);
      if (earlier.created === "done" && earlier.removed === "refused") {
        earlier.removal(await this.#ask(client, request.replace("INFO", "DELETE"), {}));
      }
      if (!random.chance(0.3)) continue;
      await this.#readLetters(client);
      const last = this.#mayBePurged = Math.max(0, ...this.#letters.keys());
      if (await this.#ask(client, "STREAM.PURGE.dead", { seq: last + 1 }) === "done") this.#purgedLetters = last;
    }
  }

  /** Gives the stream messages, which its deletion must remove together with it. */
  async #fill(client: Client, stream: string): Promise<void> {
    const model = new StreamModel(stream, false);
    this.#deletable.set(stream, model);
    await Promise.all([1, 2, 3].map((n) => this.#publish(client, model, `${stream}.a`, `${stream}-${n}`)));
  }

  /** Returns how many letters the stream has. */
  async #readLetters(client: Client): Promise<number> {
    const purged = this.#purgedLetters;
    const letters = await client.read("dead");
    for (const { sequence, id } of letters) {
      if (sequence <= purged) violated("a reply is true", `the purged dead letter ${id} is back`);
      this.#letters.set(sequence, id);
    }
    return letters.length;
  }
}

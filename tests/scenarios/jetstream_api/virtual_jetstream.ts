/** A standalone server or three nodes in virtual time, and a client that sends them raw requests. */
import assert from "node:assert/strict";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/interop/nats_backup/mod.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import { Harness } from "../../simulation/servers/harness.ts";
import type { MemoryBus, MemoryNet } from "../../support/virtual/memory_bus.ts";
import type { VirtualClock } from "../../support/virtual/virtual_clock.ts";
import { VirtualServers } from "../../support/virtual/virtual_servers.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export interface Reply {
  /** The status line after `NATS/1.0`, e.g. `404 Message Not Found`; empty for a message. */
  readonly status: string;
  readonly headers: string;
  readonly reply: string;
  readonly text: string;
}

/** A reply of the API. */
// deno-lint-ignore no-explicit-any
export type Json = any;

export class RawClient {
  readonly #bus: MemoryBus;
  readonly #clock: VirtualClock;
  #requests = 0;

  constructor(net: MemoryNet, clock: VirtualClock, name = "raw") {
    this.#bus = net.connect(name);
    this.#clock = clock;
  }

  /** Returns an array that receives the messages of `subject` as they arrive. */
  collect(subject: string): Reply[] {
    const replies: Reply[] = [];
    this.#bus.subscribe(
      subject,
      ({ buffer, replyStart, replyEnd, headersStart, payloadStart, payloadEnd, noResponders }) => {
        const textOf = (start: number, end: number) => decoder.decode(buffer.subarray(start, end));
        const headers = textOf(headersStart, payloadStart);
        const status = noResponders ? "503" : /^NATS\/1\.0 (.*)/.exec(headers)?.[1] ?? "";
        replies.push({ status, headers, reply: textOf(replyStart, replyEnd), text: textOf(payloadStart, payloadEnd) });
      },
    );
    return replies;
  }

  publish(subject: string, body: string | object = "", reply = "", lines: readonly string[] = []): void {
    const headers = encoder.encode(lines.length === 0 ? "" : ["NATS/1.0", ...lines, "", ""].join("\r\n"));
    const data = encoder.encode(typeof body === "string" ? body : JSON.stringify(body));
    const payload = new Uint8Array(headers.length + data.length);
    payload.set(headers);
    payload.set(data, headers.length);
    const to = encoder.encode(subject);
    this.#bus.publishAs(to, to, encoder.encode(reply), payload, 0, headers.length, payload.length);
  }

  /** Sends a request and returns an array that receives its replies. */
  send(subject: string, body: string | object = "", lines: readonly string[] = []): Reply[] {
    const inbox = `_INBOX.${this.#bus.name}.${++this.#requests}`;
    const replies = this.collect(inbox);
    this.publish(subject, body, inbox, lines);
    return replies;
  }

  /** Lets time pass until the first reply arrives, or `timeout` ends. */
  async request(
    subject: string,
    body: string | object = "",
    lines: readonly string[] = [],
    timeout: Millis = 5_000,
  ): Promise<Reply | undefined> {
    const replies = this.send(subject, body, lines);
    let isLate = false;
    const cancel = this.#clock.wakeAt(this.#clock.now() + timeout, () => isLate = true);
    await this.#clock.until(() => replies.length > 0 || isLate, timeout + 1_000, `a reply on ${subject}`);
    cancel();
    return replies[0];
  }

  async json(subject: string, body: string | object = "", lines: readonly string[] = []): Promise<Json> {
    const reply = await this.request(subject, body, lines);
    assert.ok(reply?.text, `no JSON reply on ${subject}: ${reply?.status}`);
    return JSON.parse(reply.text);
  }

  api(operation: string, body: string | object = ""): Promise<Json> {
    return this.json(`$JS.API.${operation}`, body);
  }

  async createStream(config: { readonly name: string; readonly [option: string]: unknown }): Promise<void> {
    assert.equal((await this.api(`STREAM.CREATE.${config.name}`, config)).error, undefined);
  }

  async countIn(stream: string): Promise<number> {
    return (await this.api(`STREAM.INFO.${stream}`)).state.messages;
  }
}

export interface VirtualJetStream {
  readonly client: RawClient;
  readonly clock: VirtualClock;
  readonly net: MemoryNet;
  /** Log lines that report a bug or a fatal error, and the reasons for which nodes stopped. */
  failures(): string[];
  /** Kills every server and starts it again. */
  restart(): Promise<void>;
  stop(): void;
}

const FAILURE = /^FTL|This is a bug/;

/** `config`: the text of a configuration file. */
export async function standalone(config = ""): Promise<VirtualJetStream> {
  const servers = new VirtualServers();
  const start = async () => {
    const server = servers.start("a", ["-js", "-sd", "/store", ...config === "" ? [] : ["-c", "a.conf"]], config);
    await servers.pass(server.started);
    await servers.clock.advance(100);
    return server;
  };
  let server = await start();
  const { clock, net } = servers;
  return {
    ...{ client: new RawClient(net, clock), clock, net },
    failures: () => server.log.lines.filter((line) => FAILURE.test(line)),
    async restart() {
      server.kill();
      server = await start();
    },
    stop: () => server.kill(),
  };
}

export async function threeNodes(seed = 1): Promise<VirtualJetStream & { readonly harness: Harness }> {
  const harness = await Harness.start({}, seed, { jetstream: true });
  const { clock, net, nodes } = harness;
  return {
    ...{ client: new RawClient(net, clock), clock, net, harness },
    failures: () =>
      [...nodes.values()].flatMap(({ fatal, log }) =>
        [fatal ?? [], log.lines.filter((line) => FAILURE.test(line))].flat()
      ),
    restart: () => harness.restartAll(),
    stop: () => harness.stop(),
  };
}

/** Declares a test that also fails if a server reports a bug or stops. */
export function virtualTest<T extends VirtualJetStream>(
  name: string,
  start: () => Promise<T>,
  run: (servers: T) => Promise<void>,
): void {
  Deno.test(name, async () => {
    const servers = await start();
    try {
      await run(servers);
      assert.deepEqual(servers.failures(), []);
    } finally {
      servers.stop();
    }
  });
}

/** Makes the leader act as if a member were of release 1.4.0. Returns a function that ends this. */
export async function holdUpgrade({ harness }: { readonly harness: Harness }): Promise<() => void> {
  const { journal } = await harness.leader();
  assert.ok(journal);
  Object.defineProperty(journal, "operationsVersion", { value: 3, configurable: true });
  return () => void Reflect.deleteProperty(journal, "operationsVersion");
}

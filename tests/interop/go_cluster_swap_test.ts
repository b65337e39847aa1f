/** A Go cluster is swapped for this server while clients stay connected and work, and back again. */
import assert from "node:assert/strict";
import { startNatsServer } from "../support/processes/nats_server.ts";
import { findGoStreamingServer } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { serverCommand, type ServerProcess } from "../support/processes/server_process.ts";
import type { StanClient, StanSubscription } from "../support/stan/stan_client.ts";

const reference = findGoStreamingServer();
const names = ["a", "b", "c"];
/** How long the leader of either server may delay replicating acks. */
const LAZY = 1500;

for (const how of ["SIGTERM", "SIGKILL"] as const) {
  scenario(`a Go cluster is ended by ${how} under load, swapped, and given back`, async (fixture) => {
    const nats = await startNatsServer();
    fixture.finally(() => nats.stop());
    const url = `nats://127.0.0.1:${nats.port}`;
    for (const name of names) Deno.mkdirSync(`${fixture.folder}/${name}`);
    const go = [reference!];

    let nodes = await start(fixture, url, go);
    const client = await fixture.client(url, "worker", { ackTimeout: 1000 });
    const orders = await client.subscribe("orders", {
      durable: "all",
      start: "first",
      manualAcks: true,
      maxInFlight: 100,
    });
    const reader = new Reader(orders);
    const publisher = new Publisher(client, "orders");
    await publisher.acknowledges(300);

    nodes = await swap(fixture, url, nodes, how, publisher, reader);
    await publisher.acknowledges(300);

    publisher.pause();
    const pausedAt = performance.now();
    for (const node of nodes.values()) await node.terminate();
    reader.stopped(pausedAt);
    for (const name of names) {
      const command = [...serverCommand(), "export-go", ...optionsOf(name, url)];
      const { code, stdout, stderr } = await new Deno.Command(command[0]!, {
        args: command.slice(1),
        cwd: `${fixture.folder}/${name}`,
      }).output();
      const text = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
      assert.equal(code, 0, text);
      assert.match(text, /log\/test-cluster is a Go server's now: node [abc] of a, b, c, 1 channels, 1 clients/);
    }
    await start(fixture, url, go);
    publisher.resume();
    await publisher.acknowledges(300);
    await publisher.stop();
    await reader.holds(publisher.acknowledged);
  }, { ignore: reference === undefined });
}

scenario("the nodes of a Go cluster are replaced one after the other under load", async (fixture) => {
  const nats = await startNatsServer();
  fixture.finally(() => nats.stop());
  const url = `nats://127.0.0.1:${nats.port}`;
  for (const name of names) Deno.mkdirSync(`${fixture.folder}/${name}`);
  const old = await start(fixture, url, [reference!]);
  const client = await fixture.client(url, "worker", { ackTimeout: 1000 });
  const orders = await client.subscribe("orders", { durable: "all", start: "first", manualAcks: true });
  const reader = new Reader(orders);
  const publisher = new Publisher(client, "orders");
  await publisher.acknowledges(200);
  const fresh: ServerProcess[] = [];
  for (const name of names) {
    await old.get(name)!.terminate();
    reader.stopped(performance.now());
    const node = fixture.launch(optionsOf(name, url), { command: serverCommand(), cwd: `${fixture.folder}/${name}` });
    fresh.push(node);
    // The first new node waits for a quorum, while the Go server still runs on the others.
    if (fresh.length === 1) await node.line(/taken over once a majority of these nodes is there: waiting for/);
    else await node.line(/was set aside in .*go-server/);
    await publisher.acknowledges(200);
  }
  await publisher.stop();
  await reader.holds(publisher.acknowledged);
}, { ignore: reference === undefined });

for (const id of ['"stan-1"', "a/b", "*"]) {
  scenario(`the Go node ${id} is replaced with the same command line`, async (fixture) => {
    const nats = await startNatsServer();
    fixture.finally(() => nats.stop());
    const url = `nats://127.0.0.1:${nats.port}`;
    const options = ["-store", "file", "-dir", "store", "-nats_server", url, "-clustered", "-cluster_node_id", id];
    const old = fixture.launch([...options, "-cluster_bootstrap"], { command: [reference!] });
    await old.leads();
    const client = await fixture.client(url, "worker");
    await client.publish("orders", "one");
    await client.close();
    await old.terminate();
    const fresh = fixture.launch([...options, "-cluster_bootstrap"], { command: serverCommand() });
    await fresh.leads();
    const reader = new Reader(await (await fixture.client(url, "worker")).subscribe("orders", { start: "first" }));
    await reader.holds(["one"]);
  }, { ignore: reference === undefined });
}

/** Stops all nodes, starts the other server with the same command lines, and reports the downtime. */
async function swap(
  fixture: Scenario,
  url: string,
  nodes: ReadonlyMap<string, ServerProcess>,
  how: "SIGTERM" | "SIGKILL",
  publisher: Publisher,
  reader: Reader,
): Promise<Map<string, ServerProcess>> {
  await Promise.all([...nodes.values()].map((node) => node.terminate(how)));
  const last = publisher.lastAt;
  reader.stopped(last);
  const started = await start(fixture, url, serverCommand());
  await publisher.acknowledges(1);
  console.log(`from the last acknowledgement to the next: ${Math.round(publisher.firstAfter(last) - last)} ms`);
  return started;
}

function optionsOf(name: string, url: string): string[] {
  const peers = names.filter((other) => other !== name).join(",");
  return [
    ...["-store", "file", "-dir", "store", "-clustered", "-cluster_log_path", "log", "-nats_server", url],
    ...["-cluster_node_id", name, "-cluster_peers", peers],
  ];
}

async function start(fixture: Scenario, url: string, command: readonly string[]): Promise<Map<string, ServerProcess>> {
  const nodes = new Map(names.map((name) => {
    return [name, fixture.launch(optionsOf(name, url), { command, cwd: `${fixture.folder}/${name}` })] as const;
  }));
  await Promise.any([...nodes.values()].map((node) => node.leads()));
  return nodes;
}

/** Publishes sequentially, regardless of failures. */
class Publisher {
  /** Texts of those that a server acknowledged, in order. */
  readonly acknowledged: string[] = [];
  readonly #times: number[] = [];
  readonly #client: StanClient;
  readonly #subject: string;
  #waiting: { readonly count: number; readonly resolve: () => void }[] = [];
  #stopped = false;
  #paused = Promise.withResolvers<void>();
  readonly #ended: Promise<void>;

  constructor(client: StanClient, subject: string) {
    this.#client = client;
    this.#subject = subject;
    this.#paused.resolve();
    this.#ended = this.#run();
  }

  get lastAt(): number {
    return this.#times.at(-1)!;
  }

  firstAfter(time: number): number {
    return this.#times.find((each) => each > time)!;
  }

  /** Resolves when `count` more messages are acknowledged. */
  acknowledges(count: number): Promise<void> {
    return new Promise((resolve) => this.#waiting.push({ count: this.acknowledged.length + count, resolve }));
  }

  pause(): void {
    this.#paused = Promise.withResolvers();
  }

  resume(): void {
    this.#paused.resolve();
  }

  stop(): Promise<void> {
    this.#stopped = true;
    return this.#ended;
  }

  async #run(): Promise<void> {
    for (let i = 1; !this.#stopped; i++) {
      await this.#paused.promise;
      try {
        await this.#client.publish(this.#subject, String(i));
      } catch {
        continue;
      }
      this.acknowledged.push(String(i));
      this.#times.push(performance.now());
      this.#waiting = this.#waiting.filter(({ count, resolve }) => {
        if (this.acknowledged.length < count) return true;
        resolve();
        return false;
      });
    }
  }
}

/** Acknowledges and records every message. */
class Reader {
  /** When a sequence was acknowledged first. */
  readonly #acknowledged = new Map<number, number>();
  readonly #texts: string[] = [];
  readonly #again: string[] = [];
  readonly #ended: Promise<void>;
  #wanted: { readonly text: string; readonly resolve: () => void } | undefined;
  /** Periods whose acks may have been lost with a leader. */
  readonly #lazy: { readonly from: number; readonly until: number }[] = [];

  constructor(subscription: StanSubscription) {
    this.#ended = this.#run(subscription);
    this.#ended.catch(() => {});
  }

  /** A cluster has been stopped since `at`. */
  stopped(at: number): void {
    this.#lazy.push({ from: at - LAZY, until: performance.now() });
  }

  async #run(subscription: StanSubscription): Promise<void> {
    for await (const message of subscription) {
      const before = this.#acknowledged.get(message.sequence);
      if (before === undefined) this.#texts.push(message.text);
      else if (!this.#lazy.some(({ from, until }) => before >= from && before <= until)) this.#again.push(message.text);
      message.ack();
      this.#acknowledged.set(message.sequence, before ?? performance.now());
      if (this.#wanted?.text === message.text) this.#wanted.resolve();
    }
  }

  /** Checks that each of these messages arrived once, in order. */
  async holds(acknowledged: readonly string[]): Promise<void> {
    const last = acknowledged.at(-1)!;
    if (!this.#texts.includes(last)) {
      await new Promise<void>((resolve) => this.#wanted = { text: last, resolve });
    }
    const known = new Set(acknowledged);
    assert.deepEqual(this.#texts.filter((text) => known.has(text)), acknowledged);
    assert.deepEqual(this.#again, [], "what was acknowledged does not come again");
  }
}

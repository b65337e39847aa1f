/** The states of a server and its monitoring pages during start-up, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../tests/support/virtual/memory_bus.ts";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { defaultOptions, effectiveOptions, type Options } from "../config/mod.ts";
import { builtIns } from "./built_ins.ts";
import { type RecoveredState, type Store, StoreFailed } from "../ports/store.ts";
import { serverInfo } from "../protocol/subjects/subjects.ts";
import type { Nats, System } from "./registry.ts";
import { type RunningServer, serve } from "./serve.ts";
import { openMemoryStore } from "../store/mod.ts";
import "../../tests/support/virtual/preloaded.ts";

const none = { maxSubscriptions: 0, maxMessages: 0, maxBytes: 0, maxAge: 0n, maxInactivity: 0n };

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly log = new RecordingLog();
  readonly options: Options = effectiveOptions(defaultOptions(), () => undefined);
  readonly fatal: string[] = [];
  /** The result of the store's recovery. */
  readonly stored = Promise.withResolvers<RecoveredState | undefined>();
  /** Why the database is unreachable, and the free space on its disk. */
  away = "";
  free = 1e12;
  monitor: Parameters<Parameters<typeof serve>[1]["monitor"]>[0] | undefined;
  server: RunningServer | undefined;
  isInfo = false;

  constructor(change: (options: Options) => void = () => {}) {
    change(this.options);
  }

  start(): Promise<void> {
    const { clock, log } = this;
    const files = { space: () => ({ free: this.free, size: 1e12 }) };
    const system = { clock, random: new SeededRandom(1), log, natsLog: log, files } as unknown as System;
    const registry = builtIns()
      .add("store", "MEMORY", { open: () => this.#store() })
      .add("store", "FILE", { open: () => this.#store() })
      .add("bus", "embedded", { start: () => Promise.resolve(this.#nats()) });
    return serve(this.options, {
      system,
      registry,
      runtime: "test",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: (pages) => {
        this.monitor = pages;
        return Promise.resolve(undefined);
      },
      onFatal: (reason, code) => this.fatal.push(`${code} ${reason}`),
    }).then((server) => void (this.server = server));
  }

  /** A page's status and, where it is JSON, one of its keys. */
  async page(path: string, key: string): Promise<unknown> {
    const page = await this.monitor!(path, new URLSearchParams());
    return page?.status === 200 && page.body !== "" ? JSON.parse(page.body)[key] : page?.status;
  }

  #store(): Store {
    const inner = openMemoryStore({ limits: { maxChannels: 0, global: none } });
    return new Proxy(inner, {
      get: (store, name: keyof Store) => {
        if (name === "recover") return () => this.stored.promise;
        if (name === "reach") {
          return () => {
            if (this.away !== "") throw new StoreFailed("full", this.away);
          };
        }
        const value = store[name];
        return typeof value === "function" ? value.bind(store) : value;
      },
    });
  }

  #nats(): Nats {
    return {
      url: "nats://memory",
      connect: (role) => this.net.connect(`server-${role}`),
      page: (path) => path === "/healthz" ? { status: 200, headers: {}, body: '{"status":"ok"}' } : undefined,
      greetClients: () => void (this.isInfo = true),
      reload() {},
      close: () => Promise.resolve(),
    };
  }
}

Deno.test("streaming pages wait until the store is read", async () => {
  const fixture = new Fixture();
  const started = fixture.start();
  await fixture.clock.settle();
  let response: unknown;
  fixture.page("/streaming/serverz", "state").then((state) => response = state);
  await fixture.clock.advance(5_000);
  assert.equal(response, undefined);
  const statusOf = async (query: string) => (await fixture.monitor!("/healthz", new URLSearchParams(query)))!.status;
  assert.deepEqual([await statusOf(""), await statusOf("live=1")], [503, 200]);
  fixture.stored.resolve(undefined);
  await fixture.clock.until(() => response !== undefined, 5_000, "the reply");
  assert.equal(response, "STANDALONE");
  await fixture.clock.until(() => fixture.server !== undefined, 5_000, "the start");
  await started;
  assert.equal(await fixture.page("/streaming/isFTActive", ""), 204);
  assert.equal(await fixture.page("/streamings", ""), undefined);
  await fixture.server!.stop();
  assert.equal(await fixture.page("/streaming/serverz", "state"), "SHUTDOWN");
});

Deno.test("clients get INFO when JetStream is ready, or after a timeout", async () => {
  const infoAt = async (jetstream: boolean, readAt: number) => {
    const fixture = new Fixture(({ nats }) => Object.assign(nats, { jetstream }));
    fixture.clock.wakeAt(readAt, () => fixture.stored.resolve(undefined));
    const started = fixture.start();
    await fixture.clock.until(() => fixture.isInfo, 60_000, "INFO");
    const at = fixture.clock.now();
    // Lazy imports take real time.
    while (fixture.server === undefined) await fixture.clock.advance(1);
    await started;
    await fixture.server!.stop();
    return at;
  };
  // Loads JetStream.
  await infoAt(true, 0);
  assert.equal(await infoAt(false, 5_000), 0);
  assert.equal(await infoAt(true, 5_000), 5_000);
  assert.equal(await infoAt(true, 20_000), 15_000);
});

function faultTolerant({ streaming }: Options): void {
  streaming.store = "FILE";
  streaming.ftGroup = "ft";
}

Deno.test("a standby serves its pages at once, and later becomes active", async () => {
  const fixture = new Fixture(faultTolerant);
  fixture.stored.resolve(undefined);
  await fixture.start();
  assert.equal(await fixture.page("/streaming/serverz", "state"), "FT_STANDBY");
  assert.equal(await fixture.page("/streaming/serverz", "cluster_id"), "");
  assert.equal(await fixture.page("/streaming/isFTActive", ""), 204);
  await fixture.clock.advance(3_000);
  assert.equal(await fixture.page("/streaming/serverz", "state"), "FT_ACTIVE");
  assert.equal(await fixture.page("/streaming/serverz", "cluster_id"), "test-cluster");
  assert.equal(await fixture.page("/streaming/isFTActive", ""), 200);
  assert.deepEqual(fixture.fatal, []);
  await fixture.server!.stop();
});

Deno.test("a store with another cluster ID fails the server at activation", async () => {
  const fixture = new Fixture(faultTolerant);
  const info = serverInfo("another", "_STAN.discover", "");
  fixture.stored.resolve({ info, clients: [], channels: new Map() });
  await fixture.start();
  assert.equal(await fixture.page("/streaming/serverz", "state"), "FT_STANDBY");
  await fixture.clock.advance(3_000);
  const reason = 'cluster ID "test-cluster" does not match recovered value of "another"';
  assert.deepEqual(fixture.fatal, [`1 ${reason}`]);
  assert.ok(fixture.log.lines.includes(`FTL ${reason}`));
  assert.equal(await fixture.page("/streaming/serverz", "state"), "FAILED");
  assert.equal(await fixture.page("/streaming/isFTActive", ""), 204);
  await fixture.server!.stop();
});

Deno.test("a standby that is stopped has not read the store", async () => {
  const fixture = new Fixture(faultTolerant);
  await fixture.start();
  await fixture.clock.advance(500);
  await fixture.server!.stop();
  await fixture.clock.advance(5_000);
  assert.deepEqual(fixture.fatal, []);
  assert.ok(!fixture.log.lines.some((line) => line.includes("Recovering")));
});

Deno.test("every page reports an unwritable store, although no client publishes", async () => {
  const fixture = new Fixture(({ streaming }) => Object.assign(streaming, { store: "FILE", dir: "data" }));
  fixture.stored.resolve(undefined);
  const started = fixture.start();
  await fixture.clock.until(() => fixture.server !== undefined, 5_000, "the start");
  await started;
  const told = async () => {
    await fixture.clock.advance(5_000);
    const pages = ["/healthz", "/streaming/healthz", "/streaming/statusz", "/metrics"]
      .map(async (path) => (await fixture.monitor!(path, new URLSearchParams()))!);
    const [health, streaming, status, metrics] = await Promise.all(pages);
    assert.deepEqual(health, { ...streaming, headers: health!.headers });
    const serving = /^nss_server_serving{[^}]*} (.)$/m.exec(metrics!.body)![1];
    return [health!.status, serving, JSON.parse(status!.body).health.text];
  };
  assert.deepEqual(await told(), [200, "1", "All is well"]);
  fixture.away = "the database is away";
  assert.deepEqual(await told(), [503, "0", "Publishes are refused: the database is away"]);
  assert.equal((await fixture.monitor!("/healthz", new URLSearchParams("live=1")))!.status, 200);
  fixture.away = "";
  fixture.free = 1e9;
  assert.deepEqual(await told(), [200, "1", "953.67 MB of 931.32 GB are left on the disk of data"]);
  fixture.free = 0;
  assert.deepEqual(await told(), [503, "0", "Publishes are refused: no space is left on the disk of data"]);
  await fixture.server!.stop();
});

/** Servers that share one route whose name resolves to all of them, such as a headless service or a container alias. */
import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { type Network, NetworkFailed } from "../../../ports/network.ts";
import { type NatsServer, startNatsServer } from "../mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";
import "../../../../tests/support/virtual/preloaded.ts";

const MINUTE = 60_000;

class Service {
  readonly clock = new VirtualClock();
  readonly log = new RecordingLog();
  readonly memory = new MemoryNetwork();
  readonly random = new SeededRandom(1);
  /** Every connection that was dialed, as `from>to`. */
  readonly dials: string[] = [];
  readonly #servers = new Set<NatsServer>();

  /** Makes the name resolve to these hosts. */
  lists(...hosts: number[]): void {
    this.memory.names.set("nats", hosts.map((host) => `10.0.0.${host}`));
  }

  async start(host: number): Promise<NatsServer> {
    const server = await startNatsServer({
      ...DEFAULT_NATS_LIMITS,
      host: "0.0.0.0",
      port: 4222,
      serverName: `n${host}`,
      cluster: { name: "c", host: "0.0.0.0", port: 6222, routes: ["nats-route://nats:6222"] },
    }, { clock: this.clock, log: this.log, random: this.random.fork(), network: this.#networkOf(host) });
    this.#servers.add(server);
    return server;
  }

  /** Stops the server and removes its address. */
  async stop(server: NatsServer): Promise<void> {
    this.#servers.delete(server);
    const closing = server.close();
    await this.clock.advance(2_000);
    await closing;
  }

  async end(): Promise<void> {
    for (const server of [...this.#servers]) await this.stop(server);
  }

  /** Waits until every server has one route to every other. */
  async meshed(within: number): Promise<void> {
    const isWhole = () =>
      [...this.#servers].every((server) => {
        const peers = server.routes.list().map(({ remoteId }) => remoteId).sort();
        const others = [...this.#servers].filter((other) => other !== server).map(({ serverId }) => serverId).sort();
        return peers.join() === others.join();
      });
    await this.clock.until(isWhole, within, "the mesh");
  }

  #networkOf(host: number): Network {
    const network = this.memory.host(`10.0.0.${host}`);
    return {
      ...network,
      resolve: (name, options) =>
        this.memory.names.get(name)?.length === 0
          ? Promise.reject(new NetworkFailed("ENOTFOUND", `cannot resolve "${name}"`))
          : network.resolve(name, options),
      dial: (to, options) => {
        this.dials.push(`${host}>${to.host.split(".").at(-1)}`);
        return network.dial(to, options);
      },
    };
  }
}

Deno.test("servers that start together find each other through one shared name", async () => {
  const service = new Service();
  service.lists(1, 2, 3);
  for (const host of [1, 2, 3]) await service.start(host);
  await service.meshed(5_000);
  // A server that has dialed in is dialed once, to learn that it is the same.
  await service.clock.advance(MINUTE);
  service.dials.length = 0;
  await service.clock.advance(10 * MINUTE);
  assert.deepEqual(service.dials, []);
  assert.equal(service.log.count(/^ERR/), 0, service.log.lines.join("\n"));
  await service.end();
});

Deno.test("a name that resolves to nothing, and then only to this server, is resolved again", async () => {
  const service = new Service();
  service.lists();
  await service.start(1);
  await service.clock.advance(5_000);
  assert.deepEqual([service.log.count(/INF Waiting for a route: cannot resolve/), service.log.count(/^ERR/)], [1, 0]);
  await service.clock.advance(MINUTE);
  assert.equal(service.log.count(/ERR Error trying to connect to route \(attempt \d+\): cannot resolve "nats"/), 1);
  service.lists(1);
  await service.clock.advance(5_000);
  service.lists(1, 2);
  // The second server resolves only itself.
  await service.start(2);
  await service.meshed(31_000);
  await service.end();
});

Deno.test("two groups that at first resolved only themselves become one mesh", async () => {
  const service = new Service();
  for (const group of [[1, 2], [3, 4]]) {
    service.lists(...group);
    for (const host of group) await service.start(host);
    await service.clock.advance(2_000);
  }
  service.lists(1, 2, 3, 4);
  await service.meshed(31_000);
  await service.end();
});

Deno.test("a removed server that is still a configured route is logged once an hour", async () => {
  const service = new Service();
  service.lists(1, 2);
  const [, gone] = [await service.start(1), await service.start(2)];
  await service.meshed(5_000);
  await service.stop(gone);
  await service.clock.advance(30 * MINUTE);
  assert.equal(service.log.count(/^ERR/), 1, service.log.lines.join("\n"));
  assert.equal(service.log.count(/Error trying to connect to route/), 1);
  await service.end();
});

Deno.test("a server that comes back under another address is found again", async () => {
  const service = new Service();
  service.lists(1, 2, 3);
  const [, , third] = [await service.start(1), await service.start(2), await service.start(3)];
  await service.meshed(5_000);
  await service.stop(third);
  service.lists(1, 2, 4);
  await service.start(4);
  await service.meshed(5_000);
  await service.end();
});

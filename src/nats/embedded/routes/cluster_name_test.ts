/** Clusters without a configured name, as in the manual. A server that returns must not disconnect two others. */
import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { routePort, startMember } from "../../../../tests/support/nats/mesh.ts";
import { RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { peerConnect, peerInfo } from "../../../../tests/support/nats/raw_route_peer.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { silentLog } from "../../../ports/log.ts";
import { type NatsServer, startNatsServer } from "../mod.ts";
import { LASTING_NAME } from "./cluster_name.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";
import "../../../../tests/support/virtual/preloaded.ts";

const HOSTS = [1, 2, 3];
/** A name that nats-server has generated. */
const INVENTED = { cluster: "kTHQeHaEH2nEt0Dj5k3v0K", cluster_dynamic: true, go: "go1.19.8" };

class Mesh {
  readonly clock = new VirtualClock();
  readonly memory = new MemoryNetwork();
  readonly #random = new SeededRandom(1);
  readonly servers = new Map<number, NatsServer>();

  /** Starts a server with routes to all others. */
  async start(host: number, name = ""): Promise<NatsServer> {
    const others = HOSTS.filter((other) => other !== host);
    const server = await startNatsServer({
      ...DEFAULT_NATS_LIMITS,
      host: "0.0.0.0",
      port: 4222,
      cluster: { name, host: "0.0.0.0", port: 6222, routes: others.map((other) => `nats://10.0.0.${other}:6222`) },
    }, { clock: this.clock, log: silentLog, random: this.#random.fork(), network: this.memory.host(`10.0.0.${host}`) });
    this.servers.set(host, server);
    return server;
  }

  async stop(host: number): Promise<void> {
    const closing = this.servers.get(host)!.close();
    this.servers.delete(host);
    await this.clock.advance(2_000);
    await closing;
  }

  async meshed(): Promise<void> {
    const count = this.servers.size - 1;
    const isWhole = () => [...this.servers.values()].every((server) => server.routes.list().length === count);
    await this.clock.until(isWhole, 5_000, "the mesh");
    await this.clock.advance(2_000);
  }

  /** Returns the routes between these servers, by their ids at both ends. */
  routes(hosts: readonly number[]): string {
    const ids = hosts.map((host) => this.servers.get(host)!.serverId);
    return hosts.flatMap((host) =>
      this.servers.get(host)!.routes.list().filter(({ remoteId }) => ids.includes(remoteId)).map(({ id }) => id)
    ).join();
  }

  async end(): Promise<void> {
    for (const host of [...this.servers.keys()]) await this.stop(host);
  }
}

Deno.test("a server that returns, even with a configured name, does not disturb the routes between the others", async () => {
  const mesh = new Mesh();
  for (const host of HOSTS) await mesh.start(host);
  await mesh.meshed();
  for (const name of ["", "", "", "", "configured"]) {
    for (const host of HOSTS) {
      const others = HOSTS.filter((other) => other !== host);
      const before = mesh.routes(others);
      await mesh.stop(host);
      await mesh.start(host, name);
      await mesh.meshed();
      assert.equal(mesh.routes(others), before, `${host} came back ${name}`);
      assert.equal(new Set([...mesh.servers.values()].map(({ cluster }) => cluster.name)).size, 1);
    }
  }
  await mesh.end();
});

Deno.test("nats-server is presented its own cluster name, whichever side dials", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const server = await startMember("ours", [listener.addr.port], { name: "" });
  const dialed = new RawNatsClient(await listener.accept());
  await dialed.send(peerInfo(INVENTED));
  const said = await dialed.until((text) => text.includes("INFO"));
  const [connect, info] = said.split("\r\n").map((line) => JSON.parse(line.replace(/^\w+ /, "") || "{}"));
  assert.deepEqual([connect.cluster, connect.cluster_dynamic, info.cluster], [INVENTED.cluster, true, undefined]);

  const dialing = await RawNatsClient.connect(routePort(server));
  assert.equal(dialing.info["cluster"], undefined);
  const other = { ...INVENTED, cluster: "0THQeHaEH2nEt0Dj5k3v0K" };
  assert.equal(await dialing.ask(peerConnect(other) + peerInfo({ ...other, server_name: "second" })), "");
  assert.equal(server.routes.list().length, 2);
  // The gossip gives the second server's address, but not its cluster name.
  const gossip = await dialed.until((text) => text.includes("second"));
  assert.doesNotMatch(gossip.split("\r\n").at(-2)!, /cluster/);

  // The last remaining server keeps its routes when others return.
  await dialing.close();
  await dialed.until((text) => text.includes(`"cluster":"${LASTING_NAME}"`));
  await dialed.close();
  listener.close();
  await server.close();
});

/**
 * Raw STAN clients see the same on a standalone server and on three nodes as on the Go server. The servers run in
 * virtual time, so the machine's speed does not matter.
 */
import assert from "node:assert/strict";
import { expectedLogPlays, logPlayOptions, stageLogPlays } from "../support/stan/log_plays.ts";
import { expectedOptionPlays, playOptions, stageOptionPlays } from "../support/stan/option_plays.ts";
import { RawStan } from "../support/stan/raw_stan_client.ts";
import { expectedRestartPlays, stageRestartPlays } from "../support/stan/restart_plays.ts";
import { virtualCarrier } from "../support/stan/stan_carrier.ts";
import { scenario } from "../support/scenario.ts";
import { expectedPlays, playsOfOrder, stagePlays } from "../support/stan/streaming_plays.ts";
import { VirtualServers } from "../support/virtual/virtual_servers.ts";

/** Returns a raw STAN client for these servers. */
function player(servers: VirtualServers): RawStan {
  return new RawStan(virtualCarrier(servers.net.connect("player"), servers.clock));
}

const NODES = ["a", "b", "c"];

/** Starts three nodes and resolves when one of them serves clients. */
async function startCluster(servers: VirtualServers, ...options: readonly string[]): Promise<void> {
  const nodes = NODES.map((id) => {
    const peers = NODES.filter((other) => other !== id).join(",");
    const cluster = ["-clustered", "-cluster_node_id", id, "-cluster_peers", peers, "-cluster_log_path", "log"];
    return servers.start(id, ["-store", "file", "-dir", "store", ...cluster, ...options]);
  });
  await servers.pass(Promise.any(nodes.map(({ log }) => log.untilLines(/finished leader promotion actions/))));
}

for (const store of ["memory", "file"]) {
  const args = ["-store", store, ...(store === "file" ? ["-dir", "data"] : [])];

  Deno.test(`a standalone server matches the Go server in every play, store: ${store}`, async () => {
    const servers = new VirtualServers();
    await servers.pass(servers.start("alone", args).started);
    assert.deepEqual(await servers.pass(stagePlays(player(servers))), expectedPlays());
  });

  Deno.test(`options have the same effect as on the Go server in every play, store: ${store}`, async () => {
    const servers = new VirtualServers();
    await servers.pass(servers.start("alone", [...args, ...playOptions]).started);
    assert.deepEqual(await servers.pass(stageOptionPlays(player(servers))), expectedOptionPlays());
  });
}

Deno.test("refusals, subscriptions, clients and messages are logged as by the Go server", async () => {
  const servers = new VirtualServers();
  const server = servers.start("alone", logPlayOptions);
  await servers.pass(server.started);
  assert.deepEqual(await servers.pass(stageLogPlays(player(servers), () => server.log.lines)), expectedLogPlays());
});

for (const end of ["stopped", "killed"]) {
  Deno.test(`a server that is ${end} and restarted matches the Go server in every play`, async () => {
    const servers = new VirtualServers();
    const start = () => servers.start("alone", ["-store", "file", "-dir", "data"]);
    const first = start();
    await servers.pass(first.started);
    const restart = async () => {
      if (end === "stopped") await (await first.started).stop();
      first.kill();
      await start().started;
    };
    assert.deepEqual(await servers.pass(stageRestartPlays(player(servers), restart)), expectedRestartPlays());
  });
}

Deno.test("three nodes match the standalone Go server in every play", async () => {
  const servers = new VirtualServers();
  await startCluster(servers);
  assert.deepEqual(await servers.pass(stagePlays(player(servers))), expectedPlays());
});

Deno.test("options have the same effect on three nodes as on the standalone Go server in every play", async () => {
  const servers = new VirtualServers();
  await startCluster(servers, ...playOptions);
  assert.deepEqual(await servers.pass(stageOptionPlays(player(servers))), expectedOptionPlays());
});

scenario("over real connections, too, the order matches the Go server's", async (fixture) => {
  const { url } = await fixture.server(["-store", "file", "-dir", "data"]);
  const stan = await RawStan.open(url);
  fixture.finally(() => stan.end());
  const seen = await stagePlays(stan, playsOfOrder);
  const expected = expectedPlays();
  assert.deepEqual(seen, Object.fromEntries(playsOfOrder.map((title) => [title, expected[title]])));
});

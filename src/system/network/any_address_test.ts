import assert from "node:assert/strict";
import { testInOwnProcess } from "../../../tests/support/own_process.ts";
import { countRetained } from "../../../tests/support/retention.ts";
import type { Connection, Listener } from "../../ports/network.ts";
import { listenEverywhere, listeningHosts } from "./any_address.ts";
import { serveHttp } from "./http.ts";
import { systemNetwork } from "./network.ts";

const network = systemNetwork();

/** Whether this machine has IPv6 at all. */
const hasSix = Deno.networkInterfaces().some(({ address }) => address === "::1");
const loopbacks = hasSix ? ["127.0.0.1", "::1"] : ["127.0.0.1"];

/** Returns the peer addresses that a listener sees for a connection to each loopback address. */
async function peersOf(listener: Listener): Promise<string[]> {
  const peers: string[] = [];
  for (const host of loopbacks) {
    const address = { host, port: listener.address.port };
    const [server, client] = await Promise.all([listener.accept(), network.dial(address, { timeout: 10_000 })]);
    peers.push(server!.remote.host, server!.local.host);
    await client.close();
    await server!.close();
  }
  return peers;
}

for (const forWebSocket of [false, true]) {
  Deno.test(`every address is heard of both versions of IP, and each peer is shown by its own${forWebSocket ? ", for WebSocket" : ""}`, async () => {
    for (const host of ["0.0.0.0", "::"]) {
      const listener = await network.listen({ host, port: 0, forWebSocket });
      assert.equal(listener.address.host, host);
      assert.deepEqual(await peersOf(listener), loopbacks.flatMap((loopback) => [loopback, loopback]));
      const accepting = listener.accept();
      listener.close();
      assert.equal(await accepting, undefined);
    }
  });
}

Deno.test("without a dual-stack socket, two sockets share one port", { ignore: !hasSix }, async () => {
  const listener = await listenEverywhere({ host: "0.0.0.0", port: 0 }, (one) => network.listen(one), loopbacks);
  assert.deepEqual(await peersOf(listener), ["127.0.0.1", "127.0.0.1", "::1", "::1"]);
  const taken = listenEverywhere({ host: "::", port: listener.address.port }, (one) => network.listen(one), loopbacks);
  await assert.rejects(taken, { code: "EADDRINUSE" });
  listener.close();
  assert.equal(await listener.accept(), undefined);
});

Deno.test("monitoring listens on both IP versions", async () => {
  const server = await serveHttp({ host: "0.0.0.0", port: 0 }, () => ({ status: 200, headers: {}, body: "here" }));
  assert.equal(server.address.host, "0.0.0.0");
  for (const host of loopbacks) {
    const response = await fetch(`http://${host.includes(":") ? `[${host}]` : host}:${server.address.port}/`);
    assert.equal(await response.text(), "here");
  }
  await server.close();
});

Deno.test("a single address stays single", () => {
  assert.deepEqual(listeningHosts("127.0.0.1"), ["127.0.0.1"]);
  assert.deepEqual(listeningHosts("::1"), ["::1"]);
});

testInOwnProcess(import.meta.url, "an idle socket does not retain the connections of the other one", async () => {
  const never = new Promise<undefined>(() => {});
  const listen = (address: Listener["address"]) => {
    const accept = () => address.host === "idle" ? never : Promise.resolve({} as Connection);
    return Promise.resolve({ address, accept, close() {} });
  };
  const listener = await listenEverywhere({ host: "0.0.0.0", port: 1 }, listen, ["busy", "idle"]);
  const connections: WeakRef<Connection>[] = [];
  for (let i = 0; i < 100; i++) connections.push(new WeakRef((await listener.accept())!));
  const retained = await countRetained(connections);
  assert.ok(retained <= 2, `${retained} connections are retained`);
  listener.close();
});

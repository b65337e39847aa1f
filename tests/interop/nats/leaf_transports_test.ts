/** WebSocket, an HTTP proxy and compression on leaf connections with nats-server, as the hub and as the leaf node. */
import assert from "node:assert/strict";
import { connectBus } from "../../../src/nats/client/mod.ts";
import { isOlderVersion } from "../../../src/protocol/nats_version.ts";
import { ports } from "../../support/processes/go_mesh.ts";
import { HttpProxy } from "../../support/processes/http_proxy.ts";
import {
  exchange,
  hubConfig,
  leafConfig,
  nameOf,
  PROXY_LOGIN,
  startWithLeaves,
  TRANSPORTS,
} from "../../support/nats/leaf_transports.ts";
import { leafed } from "../../support/nats/leaves.ts";
import { newerNatsServers, startNatsServer } from "../../support/processes/nats_server.ts";
import { freePort } from "../../support/ports.ts";

// nats-server has "proxy" since 2.12.
const servers = Object.entries(newerNatsServers).filter(([version]) => !isOlderVersion(version, "2.12.0"));

for (const [version, path] of servers) {
  for (const transport of TRANSPORTS) {
    for (const role of ["hub", "leaf node"]) {
      Deno.test(`nats-server ${version} is the ${role}: ${nameOf(transport)}`, async () => {
        await using proxy = new HttpProxy(PROXY_LOGIN);
        const port = freePort();
        // nats-server supports a proxy for WebSocket only: it can lose an INFO that arrives with the proxy's reply.
        const isProxied = role === "hub" || transport.scheme.startsWith("ws");
        const configs = [hubConfig(transport, port), leafConfig(transport, port, isProxied ? proxy : undefined)];
        if (role !== "hub") configs.reverse();
        const [theirs, ours] = await Promise.all([
          startNatsServer({ path, config: configs[0]! }),
          startWithLeaves(configs[1]!),
        ]);
        const there = await connectBus({ servers: [`nats://127.0.0.1:${theirs.port}`], name: "there" }, ports);
        try {
          await leafed(ours);
          const payload = await exchange(ours.openBus("here"), there);
          if (isProxied) {
            assert.equal(proxy.bytes < payload / 4, transport.isCompressed, `${proxy.bytes} bytes carried ${payload}`);
          }
          assert.equal(ours.leaves.list()[0]!.compression !== "", transport.isCompressed);
        } finally {
          await there.close();
          await Promise.all([ours.close(), theirs.stop()]);
        }
      });
    }
  }
}

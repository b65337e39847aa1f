/** Leaf connections over WebSocket, through an HTTP proxy, and with compression. */
import assert from "node:assert/strict";
import { certificatePath } from "../../support/certificates.ts";
import { eventually } from "../../support/deadline.ts";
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
import { closeAll } from "../../support/nats/mesh.ts";
import { freePort } from "../../support/ports.ts";
import { RecordingLog } from "../../support/recording_log.ts";

for (const transport of TRANSPORTS) {
  Deno.test(`a leaf node connects through a proxy, and again after a cut: ${nameOf(transport)}`, async () => {
    await using proxy = new HttpProxy(PROXY_LOGIN);
    const port = freePort();
    const hub = await startWithLeaves(hubConfig(transport, port));
    const leaf = await startWithLeaves(leafConfig(transport, port, proxy));
    try {
      await leafed(leaf);
      const [first] = leaf.leaves.list();
      proxy.cut();
      await eventually(() => leaf.leaves.list().find((each) => each !== first), "a new connection");
      const payload = await exchange(hub.openBus("hub"), leaf.openBus("leaf"));
      assert.equal(proxy.targets[0], `localhost:${port}`);
      assert.equal(proxy.bytes < payload / 4, transport.isCompressed, `${proxy.bytes} bytes carried ${payload}`);
    } finally {
      await closeAll(leaf, hub);
    }
  });
}

Deno.test("the log names the remedy if the proxy refuses the login", async () => {
  await using proxy = new HttpProxy("another:login");
  const log = new RecordingLog();
  const leaf = await startWithLeaves(leafConfig(TRANSPORTS[0]!, 443, proxy), { log });
  const refusal = /the proxy replied "HTTP\/1.1 407 .*": check "username" and "password"/;
  await eventually(() => log.count(refusal) || undefined, "the refusal").finally(() => leaf.close());
});

const LEAF_PORT = "leafnodes { host: 127.0.0.1, port: -1 }";
const VERIFYING = `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"
  ca_file: "${certificatePath("authority.pem")}", verify: true }`;
const user = (type: string) =>
  `authorization { users: [{ user: u, password: p, allowed_connection_types: [${type}] }] }`;

/** The hub's configuration, further keys of its `websocket`, the login in the URL, and its log line for a refusal. */
const LOGINS: readonly (readonly [hub: string, webSocket: string, login: string, refusal?: RegExp])[] = [
  ["", "", "", /leaf nodes are not accepted: set "port" in "leafnodes"/],
  [LEAF_PORT, "", ""],
  [LEAF_PORT, "authorization { token: t }", "", /Authorization Violation/],
  [LEAF_PORT, "authorization { token: t }", "t@"],
  [`${LEAF_PORT}\n${user("LEAFNODE")}`, "", "u:p@", /Authorization Violation/],
  [`${LEAF_PORT}\n${user("LEAFNODE_WS")}`, "", "u:p@"],
  [`leafnodes { host: 127.0.0.1, port: -1, ${VERIFYING} }`, "", "", /own port requires a certificate/],
];

Deno.test("the WebSocket port admits only the leaf nodes that the configuration allows", async () => {
  for (const [config, webSocket, login, refusal] of LOGINS) {
    const log = new RecordingLog();
    const hub = await startWithLeaves(
      `${config}\nwebsocket { host: 127.0.0.1, port: -1, no_tls: true\n${webSocket} }`,
      { log },
    );
    const leaf = await startWithLeaves(
      `leafnodes { remotes: [{ url: "ws://${login}127.0.0.1:${hub.webSocketAddress!.port}" }] }`,
    );
    try {
      if (refusal === undefined) await leafed(hub);
      else await eventually(() => log.count(refusal) || undefined, `${refusal}`);
      // Between two servers of this kind, WebSocket is compressed by default.
      const compressions = hub.leaves.list().map(({ compression }) => compression);
      assert.deepEqual(compressions, refusal === undefined ? ["permessage-deflate"] : []);
    } finally {
      await closeAll(leaf, hub);
    }
  }
});

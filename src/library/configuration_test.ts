/** Servers that are configured in code. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { startServer } from "./testing.ts";

const here = { addr: "127.0.0.1", port: 0 } as const;
const withClient = { sanitizeOps: false, sanitizeResources: false };

Deno.test("users, accounts and streams come from an object or from text", withClient, async () => {
  const pass = '$HOME "a" \\b\\u0001 \b\x01\n # é';
  const object = {
    accounts: { A: { jetstream: "enabled", users: [{ user: "app", password: pass }] } },
    streaming: { username: "app", password: pass },
    jetstream: { streams: { ORDERS: { subjects: ["orders.>"], max_age: "1h", max_bytes: 2 ** 20 } } },
  };
  const text = `authorization { user: app, password: p }
    jetstream { streams { ORDERS { subjects: ["orders.>"], max_age: "1h", max_bytes: 1MB } } }`;
  for (const [configuration, password] of [[object, pass], [text, "p"]] as const) {
    await using server = await startServer({ ...here, configuration });
    await assert.rejects(connect({ servers: server.url, user: "app", pass: "wrong" }), /Authorization/);
    await using nats = await connect({ servers: server.url, user: "app", pass: password });
    const { config } = await (await jetstreamManager(nats)).streams.info("ORDERS");
    assert.deepEqual([config.max_age, config.max_bytes], [3_600e9, 2 ** 20]);
  }
});

Deno.test("a configuration that would lose a setting is refused", async () => {
  const start = (configuration: string | object, more = {}) => startServer({ ...here, configuration, ...more });
  await assert.rejects(start({ authorization: { token: undefined } }), /"token" is undefined/);
  await assert.rejects(start({ authorization: { users: new Set() } }), /"users" is \[object Set\]/);
  await assert.rejects(start("", { config: "a.conf" }), /not both/);
  await assert.rejects(start("\nmax_payload: []"), /<configuration>:2/);
});

Deno.test("every listener takes a free port and can be dialled, and a console gets the log", async () => {
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const configuration = {
    cluster: { name: "c", port: -1 },
    leafnodes: { port: -1 },
    websocket: { port: -1, no_tls: true },
  };
  const logger = { ...console, info: write, warn: write, error: write };
  await using peer = await startServer({ port: 0, http_port: 0, configuration }, { logger });
  await using broker = await startServer({ port: 0, jetstream: true, mqtt: -1 });
  for (const url of [peer.url, peer.routeUrl, peer.leafUrl, peer.webSocketUrl, peer.monitorUrl, broker.mqttUrl]) {
    const { hostname, port } = new URL(url);
    assert.equal(hostname, "127.0.0.1", url);
    (await Deno.connect({ hostname, port: Number(port) })).close();
  }
  assert.ok(lines.some((line) => /^\[INF\] .*ready/.test(line)), lines.join("\n"));
});

Deno.test("testing.ts gives the type checker four files", async () => {
  const args = ["info", "--json", fileURLToPath(new URL("./testing.ts", import.meta.url))];
  const { stdout } = await new Deno.Command(Deno.execPath(), { args }).output();
  assert.equal(JSON.parse(new TextDecoder().decode(stdout)).modules.length, 4);
});

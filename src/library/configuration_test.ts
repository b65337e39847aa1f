/** Servers that are configured in code. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { jetstreamManager } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { hashSync } from "bcryptjs";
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
  for (
    const [configuration, key] of [
      [{ authorisation: { user: "a", password: "p" } }, "authorisation"],
      [{ max_paylod: 1 }, "max_paylod"],
      [{ streaming: { store_limits: { max_mesgs: 1 } } }, "max_mesgs"],
      [{ prof_port: 1 }, "prof_port"],
      ["authorization { token: a }\nauthorization { timeout: 1 }", "authorization"],
    ] as const
  ) await assert.rejects(start(configuration), { name: "StartFailed", message: new RegExp(`"${key}"`) });
});

Deno.test("an empty configuration starts, and so does a file with an unknown key", async () => {
  const config = Deno.makeTempFileSync();
  try {
    Deno.writeTextFileSync(config, "authorisation { token: a }");
    for (const flags of [{ config }, { configuration: {} }]) await (await startServer({ ...here, ...flags })).stop();
  } finally {
    Deno.removeSync(config);
  }
});

Deno.test("WebSocket and bcrypt work with a test's two permissions, and add nothing to its type check", async () => {
  const folder = Deno.makeTempDirSync();
  const configuration = {
    websocket: { host: "127.0.0.1", port: -1, no_tls: true },
    authorization: { user: "a", password: hashSync("p", 4) },
  };
  const test = `const { startServer } = await import(String(${JSON.stringify(import.meta.resolve("./testing.ts"))}));
    Deno.test("start", async () => {
      const { env } = process;
      let replies = 0;
      globalThis.Worker = class extends Worker {
        constructor(url, options) {
          super(url, options);
          this.addEventListener("message", () => replies++);
        }
      };
      await using server = await startServer(${JSON.stringify({ ...here, configuration })});
      const client = await Deno.connect({ hostname: "127.0.0.1", port: Number(new URL(server.url).port) });
      await client.write(new TextEncoder().encode('CONNECT {"user":"a","pass":"p"}\\r\\nPING\\r\\n'));
      let said = "";
      for await (const bytes of client.readable) if ((said += new TextDecoder().decode(bytes)).includes("PONG")) break;
      if (!said.includes("PONG") || replies === 0) throw new Error("no thread has checked the password: " + said);
      if (process.env !== env) throw new Error("the environment is still replaced");
    });`;
  try {
    Deno.writeTextFileSync(`${folder}/user_test.js`, test);
    const config = fileURLToPath(import.meta.resolve("../../deno.json"));
    const args = ["test", `--config=${config}`, "--allow-net", "--allow-read", "user_test.js"];
    const command = new Deno.Command(Deno.execPath(), { args, cwd: folder, env: { NO_COLOR: "1" } });
    const { success, stdout, stderr } = await command.output();
    const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.ok(success, output);
    assert.doesNotMatch(output, /Check .*bcrypt/);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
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

/** Clients in browsers, and others that speak WebSocket. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { createAccount, createUser } from "@nats-io/nkeys";
import { type ConnectionOptions, type NatsConnection, wsconnect } from "@nats-io/transport-node";
import { BrowserPage, hasBrowser } from "../../support/processes/browser.ts";
import { authority, certificatePath, clientIdentity, serverIdentity } from "../../support/certificates.ts";
import { withConfigured } from "../../support/nats/configured_nats.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import { DEFAULT_NATS_LIMITS } from "../../support/nats/default_limits.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import { eventually } from "../../support/deadline.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";
import { scenario } from "../../support/scenario.ts";
import { systemNetwork } from "../../../src/system/mod.ts";

const PLAIN = "port: -1, host: 127.0.0.1, no_tls: true";

function connect(server: NatsServer, options: ConnectionOptions = {}): Promise<NatsConnection> {
  return wsconnect({ servers: `ws://127.0.0.1:${server.webSocketAddress!.port}`, reconnect: false, ...options });
}

function page(server: NatsServer, path: string): Record<string, unknown> {
  return JSON.parse(server.monitoring(path, new URLSearchParams("auth=1"))!.body);
}

/** Publishes a message to the client's own subscription, and returns it. */
async function echo(client: NatsConnection, payload: Uint8Array): Promise<Uint8Array> {
  client.subscribe("echo", { callback: (_error, message) => void message.respond(message.data) });
  return (await client.request("echo", payload, { timeout: 60_000 })).data;
}

Deno.test("WebSocket: off unless it is asked for", () =>
  withConfigured("websocket: false", async (server) => {
    assert.equal(server.webSocketAddress, undefined);
    assert.deepEqual(page(server, "/varz")["websocket"], {});
  }));

for (const compression of [false, true]) {
  Deno.test(`WebSocket: an unmodified client is served as any other, compression: ${compression}`, () =>
    withConfigured(`websocket { ${PLAIN}, compression: ${compression}, same_origin: true }`, async (server) => {
      const client = await connect(server, { name: "browser" });
      const payload = Uint8Array.from({ length: 1_000_000 }, (_, i) => i * 7 % 256);
      assert.deepEqual(await echo(client, payload), payload);
      const [row] = page(server, "/connz")["connections"] as Record<string, unknown>[];
      assert.deepEqual([row!["name"], row!["type"], row!["kind"]], ["browser", "websocket", "Client"]);
      const port = server.webSocketAddress!.port;
      assert.deepEqual(page(server, "/varz")["websocket"], {
        ...{ host: "127.0.0.1", port, auth_timeout: 2, no_tls: true, same_origin: true },
        ...(compression ? { compression } : {}),
      });
      assert.equal(client.info!.port, port);
      await client.close();
      await eventually(() => server.sessions.size === 0 || undefined, "the end of the session");
    }));
}

Deno.test("WebSocket: the port can have its own authorization", async () => {
  const users = `authorization { users: [
    { user: web, password: w, allowed_connection_types: [WEBSOCKET] }
    { user: tcp, password: t, allowed_connection_types: [STANDARD] }
    { user: guest, password: g }
  ] }`;
  await withConfigured(`${users}, websocket { ${PLAIN}, no_auth_user: guest }`, async (server) => {
    const guest = await connect(server);
    const web = await connect(server, { user: "web", pass: "w" });
    const rows = page(server, "/connz")["connections"] as Record<string, unknown>[];
    assert.deepEqual(rows.map((row) => row["authorized_user"]), ["guest", "web"]);
    await assert.rejects(connect(server, { user: "tcp", pass: "t" }), /Authorization Violation/i);
    await guest.close();
    await web.close();
  });
  await withConfigured(`websocket { ${PLAIN}, authorization { token: secret } }`, async (server) => {
    await assert.rejects(connect(server), /Authorization Violation/i);
    await (await connect(server, { token: "secret" })).close();
    assert.equal(server.clients.clientPorts.authenticator.required, false);
  });
});

/** Returns the response to a CONNECT without credentials from a client with these cookies. */
function heardWith(server: NatsServer, cookies: string): Promise<string> {
  const url = `ws://127.0.0.1:${server.webSocketAddress!.port}`;
  const socket = new WebSocket(url, { headers: { Cookie: cookies } });
  socket.binaryType = "arraybuffer";
  let heard = "";
  return new Promise((resolve) => {
    socket.onopen = () => socket.send('CONNECT {"verbose":false}\r\nPING\r\n');
    socket.onclose = () => resolve(heard);
    socket.onmessage = ({ data }) => {
      heard += new TextDecoder().decode(data).replace(/INFO .*\r\n/, "");
      if (heard.includes("PONG")) socket.close();
    };
  });
}

Deno.test("WebSocket: cookies authenticate a client that sends no credentials", async () => {
  const refused = "-ERR 'Authorization Violation'\r\n";
  const users = "authorization { users: [{ user: a, password: b }] }";
  await withConfigured(`${users}, websocket { ${PLAIN}, user_cookie: u, pass_cookie: p }`, async (server) => {
    assert.equal(await heardWith(server, "u=a; p=b"), "PONG\r\n");
    assert.equal(await heardWith(server, "u=a; p=c"), refused);
    assert.equal(await heardWith(server, "theme=dark"), refused);
    await (await connect(server, { user: "a", pass: "b" })).close();
  });
  const [operator, account] = [new Operator(), createAccount()];
  const jwt = (rights: object) => token(account, createUser(), "user", { subs: -1, data: -1, payload: -1, ...rights });
  await withConfigured(`${operator.config([[account, {}]])}websocket { ${PLAIN}, jwt_cookie: j }`, async (server) => {
    assert.equal(await heardWith(server, `j=${jwt({ bearer_token: true })}`), "PONG\r\n");
    assert.equal(await heardWith(server, `j=${jwt({})}`), refused);
    assert.equal((page(server, "/varz")["websocket"] as Record<string, unknown>)["jwt_cookie"], "j");
  });
});

Deno.test("WebSocket: a reload changes who may connect, and leaves the port", async () => {
  const webSocket = { host: "127.0.0.1", port: 0 };
  const server = await startEmbedded({ webSocket });
  try {
    const before = await connect(server);
    const { port } = server.webSocketAddress!;
    const authorization = { token: "secret" };
    assert.deepEqual(
      server.reload({ ...DEFAULT_NATS_LIMITS, host: "127.0.0.1", port: 0, webSocket: { ...webSocket, authorization } }),
      [],
    );
    await before.closed();
    await (await connect(server, { token: "secret" })).close();
    assert.deepEqual(server.reload({ ...DEFAULT_NATS_LIMITS, host: "127.0.0.1", port: 0 }), ["websocket"]);
    assert.equal(server.webSocketAddress!.port, port);
    await assert.rejects(connect(server), /Authorization Violation/i);
  } finally {
    await server.close();
  }
});

Deno.test("WebSocket: client certificates are required if configured", async () => {
  const tls = { ...serverIdentity, authorities: authority, verify: true, timeout: 60_000 };
  const log = new RecordingLog();
  const server = await startEmbedded({ webSocket: { host: "127.0.0.1", port: 0, tls } }, { log });
  const network = systemNetwork();
  const status = async (identity: object) => {
    const plain = await network.dial(server.webSocketAddress!, { timeout: 60_000 });
    const client = await network.secureClient(plain, { authorities: authority, serverName: "localhost", ...identity });
    const bytes = new Uint8Array(12);
    const fields = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13";
    const request = `GET / HTTP/1.1\r\nHost: a\r\n${fields}\r\nSec-WebSocket-Key: ${"A".repeat(22)}==\r\n\r\n`;
    try {
      await client.write(new TextEncoder().encode(request));
      return new TextDecoder().decode(bytes.subarray(0, await client.read(bytes)));
    } catch {
      return "";
    } finally {
      await client.close();
    }
  };
  try {
    assert.equal(await status(clientIdentity), "HTTP/1.1 101");
    assert.equal(await status({}), "");
    await eventually(() => log.lines.find((line) => /TLS handshake error/.test(line)), "the reason in the log");
  } finally {
    await server.close();
  }
});

Deno.test("WebSocket: a client above the limit gets an error", () =>
  withConfigured(`max_connections: 1, websocket { ${PLAIN} }`, async (server) => {
    const first = await connect(server);
    await assert.rejects(connect(server), /maximum connections exceeded/i);
    await first.close();
  }));

Deno.test("WebSocket: clients learn the URLs of the cluster's other servers", async () => {
  const cluster = { name: "c", host: "127.0.0.1", port: 0 };
  const webSocket = { host: "127.0.0.1", port: 0 };
  const a = await startEmbedded({ cluster, webSocket });
  const b = await startEmbedded({
    ...{ webSocket: { ...webSocket, advertise: "b.test:443" } },
    cluster: { ...cluster, routes: [`nats-route://127.0.0.1:${a.routes.address!.port}`] },
  });
  try {
    await eventually(() => a.cluster.peerUrls.length === 1 || undefined, "the route");
    const client = await connect(a);
    assert.deepEqual(client.info!.connect_urls, [`127.0.0.1:${a.webSocketAddress!.port}`, "b.test:443"]);
    await client.close();
  } finally {
    await a.close();
    await b.close();
  }
});

scenario("WebSocket: a server with TLS says where it listens, and takes clients that trust it", async (fixture) => {
  const certificate = `cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"`;
  Deno.writeTextFileSync(
    `${fixture.folder}/a.conf`,
    `websocket { listen: "127.0.0.1:-1", tls { ${certificate}, timeout: 60 }, handshake_timeout: "60s" }`,
  );
  const { server } = await fixture.server(["-c", "a.conf"]);
  const [, port] = /Listening for websocket clients on wss:\/\/127\.0\.0\.1:(\d+)/.exec(server.tail())!;
  Deno.writeTextFileSync(`${fixture.folder}/authority.pem`, authority);
  const script = `
    import { wsconnect } from "@nats-io/transport-node";
    const client = await wsconnect({ servers: "wss://localhost:${port}" });
    client.subscribe("a", { callback: (_error, message) => message.respond("b") });
    console.log((await client.request("a", "", { timeout: 60_000 })).string());
    await client.close();`;
  Deno.writeTextFileSync(`${fixture.folder}/client.ts`, script);
  const config = fileURLToPath(new URL("../../../deno.json", import.meta.url));
  const { stdout, stderr } = await new Deno.Command(Deno.execPath(), {
    args: [
      "run",
      "-A",
      "--no-check",
      "--quiet",
      "--no-lock",
      "--config",
      config,
      "--cert",
      "authority.pem",
      "client.ts",
    ],
    cwd: fixture.folder,
  }).output();
  assert.equal(new TextDecoder().decode(stdout), "b\n", new TextDecoder().decode(stderr));
});

/** The official client as a module that browsers load. */
async function bundledClient(): Promise<string> {
  const folder = Deno.makeTempDirSync({ prefix: "browser-client-" });
  try {
    const source = 'export { wsconnect } from "npm:@nats-io/nats-core@3.4.0";';
    Deno.writeTextFileSync(`${folder}/client.js`, source);
    const args = ["bundle", "--quiet", "--no-lock", "--platform=browser", "--output=bundle.js", "client.js"];
    const { success, stderr } = await new Deno.Command(Deno.execPath(), { args, cwd: folder }).output();
    assert.ok(success, new TextDecoder().decode(stderr));
    return Deno.readTextFileSync(`${folder}/bundle.js`);
  } finally {
    Deno.removeSync(folder, { recursive: true });
  }
}

/** The page's script: it publishes, and reads that message and the reply to a request. */
const SCRIPT = `(async () => {
  const { wsconnect } = await import("/client.js");
  const client = await wsconnect({ servers: "ws://127.0.0.1:PORT", reconnect: false, maxReconnectAttempts: 0 });
  const orders = client.subscribe("orders", { max: 1 });
  client.subscribe("price", { callback: (_error, message) => message.respond("10") });
  client.publish("orders", "one book");
  const heard = [];
  for await (const message of orders) heard.push(message.string());
  heard.push((await client.request("price", "", { timeout: 60_000 })).string());
  await client.close();
  return heard.join();
})().catch((error) => "refused: " + error.message)`;

Deno.test({
  name: "WebSocket: the official client in a browser publishes and reads, in pages from allowed places only",
  ignore: !hasBrowser,
  fn: async () => {
    const client = await bundledClient();
    const site = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, ({ url }) => {
      const [body, type] = url.endsWith("/client.js") ? [client, "text/javascript"] : ["<title>a</title>", "text/html"];
      return new Response(body, { headers: { "Content-Type": type } });
    });
    const origin = `http://127.0.0.1:${site.addr.port}`;
    const browser = await BrowserPage.open(origin, { width: 800, height: 600 });
    try {
      await eventually(async () => await browser.evaluate("document.title") === "a" || undefined, "the page");
      for (const [allowed, response] of [[origin, /^one book,10$/], ["https://shop.example", /^refused: /]] as const) {
        await withConfigured(`websocket { ${PLAIN}, allowed_origins: ["${allowed}"] }`, async (server) => {
          const script = SCRIPT.replace("PORT", `${server.webSocketAddress!.port}`);
          assert.match(String(await browser.evaluate(script)), response);
        });
      }
    } finally {
      await browser.close();
      await site.shutdown();
    }
  },
});

Deno.test("WebSocket: the handshake's response has the configured headers", () =>
  withConfigured(`websocket { ${PLAIN}, headers { Strict-Transport-Security: "max-age=1" } }`, async (server) => {
    using socket = await Deno.connect({ hostname: "127.0.0.1", port: server.webSocketAddress!.port });
    const upgrade = "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13";
    const request = `GET / HTTP/1.1\r\nHost: a\r\n${upgrade}\r\nSec-WebSocket-Key: ${"A".repeat(22)}==\r\n\r\n`;
    await socket.write(new TextEncoder().encode(request));
    let response = "";
    for await (const chunk of socket.readable) {
      response += new TextDecoder().decode(chunk);
      if (response.includes("\r\n\r\n")) break;
    }
    assert.match(response, /^HTTP\/1.1 101 .*\r\nStrict-Transport-Security: max-age=1\r\n/s);
  }));

scenario("a connection that closes before its first byte is no error", async (fixture) => {
  const log = new RecordingLog();
  const server = await startEmbedded({ webSocket: { host: "127.0.0.1", port: 0 } }, { log });
  fixture.finally(() => server.close());
  for (const text of ["", "GET /"]) {
    const connection = await systemNetwork().dial(server.webSocketAddress!, { timeout: 60_000 });
    if (text !== "") await connection.write(new TextEncoder().encode(text));
    await connection.close();
  }
  await eventually(() => log.count(/^ERR.*went away/) > 0 || undefined, "the second connection's error");
  await (await connect(server)).close();
  assert.equal(log.count(/^ERR/), 1);
});

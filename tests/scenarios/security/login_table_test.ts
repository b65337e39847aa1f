/** Which method logs in at which port with which protocol. The security page describes this table. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import net from "node:net";
import type { Duplex } from "node:stream";
import tls from "node:tls";
import { generate } from "mqtt-packet";
import { createWebSocketStream, WebSocket } from "../../../src/system/network/web_socket_driver.ts";
import * as callout from "../../support/nats/callout_service.ts";
import { authority, certificatePath, clientIdentity } from "../../support/certificates.ts";
import { deadline } from "../../support/deadline.ts";
import { PBKDF2_HASH } from "../../support/mqtt/mosquitto_hashes.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";

interface Login {
  readonly user?: string;
  readonly pass?: string;
  readonly token?: string;
  readonly hasCertificate?: boolean;
}

/** The certificate has this address, and the common name `client`. */
const PUMP = "client@test.example";
const METHODS: Readonly<Record<string, Login>> = {
  nothing: {},
  name: { user: PUMP },
  common: { user: "client" },
  app: { user: "app", pass: "a" },
  wrong: { user: "app", pass: "x" },
  web: { user: "web", pass: "w" },
  dev: { user: "dev", pass: "d" },
  hash: { user: "dev", pass: PBKDF2_HASH },
  token: { token: "t" },
  certificate: { hasCertificate: true },
};
const ALL = "all";
const ENDPOINTS = ["nats", "ws", "mqtt", "mqtts", "ws/mqtt", "leaf", "ws/leafnode"] as const;
type Endpoint = typeof ENDPOINTS[number];

const secured = (more = "", authorities = "authority.pem") =>
  `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}"
    ca_file: "${certificatePath(authorities)}", timeout: 30, handshake_first: true, ${more} }`;
const [VERIFY, MAP] = [secured("verify: true"), secured("verify_and_map: true")];
const OTHER_VERIFY = secured("verify: true", "chain_authority.pem");
const OTHER_MAP = secured("verify_and_map: true", "chain_authority.pem");
const OTHER_PIN = secured(`verify: true, pinned_certs: ["${"ab".repeat(32)}"]`);
const users = (more = "") => `authorization { users: [{ user: app, password: a }, ${more}] }\n`;
const WITH_PUMP = users(`{ user: "${PUMP}" }`);
const TWO_PORTS = 'tls_listen: "127.0.0.1:TLS_PORT"\n';
const FILE = "password_file: PASSWORDS\n";
const WEB = "authorization { user: web, password: w }";

interface Row {
  readonly top?: string;
  readonly ws?: string;
  readonly mqtt?: string;
  readonly leaf?: string;
  /** The methods that log in, at each endpoint that differs from `others`. */
  readonly admits: Partial<Record<Endpoint, string>> & { readonly others: string };
}

const TABLE: Readonly<Record<string, Row>> = {
  "no credentials": { admits: { others: ALL } },
  "a token": { top: "authorization { token: t }", admits: { others: "token" } },
  "a user without a secret": { top: WITH_PUMP, admits: { others: "name app" } },
  "a password of the WebSocket port": {
    ws: WEB,
    admits: { others: ALL, "ws": "web", "ws/mqtt": "web", "ws/leafnode": "web" },
  },
  "passwords of the client port and the WebSocket port": {
    top: "authorization { user: app, password: a }",
    ws: WEB,
    admits: { others: "app", "ws": "web", "ws/mqtt": "web" },
  },
  "a token of MQTT and a password of the WebSocket port": {
    mqtt: "authorization { token: t }",
    ws: WEB,
    admits: { others: ALL, "mqtt": "token", "ws/mqtt": "token", "ws": "web", "ws/leafnode": "web" },
  },
  "a guest of the WebSocket port": {
    top: users(),
    ws: "no_auth_user: app",
    admits: { others: "app", "ws": "nothing app", "ws/leafnode": "nothing app" },
  },
  "certificates at the client port": { top: WITH_PUMP + MAP, admits: { others: "app", nats: "certificate" } },
  "certificates at the WebSocket port": {
    top: WITH_PUMP,
    ws: MAP,
    admits: { others: "app", "ws": "certificate", "ws/mqtt": "certificate", "ws/leafnode": "" },
  },
  "certificates at the MQTT port, and a guest": {
    top: `${WITH_PUMP}no_auth_user: app`,
    mqtt: MAP,
    admits: { others: "nothing app", "mqtt": "certificate", "ws/mqtt": "app" },
  },
  "certificates at the leaf port": {
    top: WITH_PUMP,
    leaf: MAP,
    admits: { others: "app", "leaf": "certificate", "ws/leafnode": "" },
  },
  "only a certificate protects MQTT and leaf nodes": {
    mqtt: VERIFY,
    leaf: VERIFY,
    admits: { others: ALL, "mqtt": "certificate", "leaf": "certificate", "ws/mqtt": "", "ws/leafnode": "" },
  },
  "one authority at all ports": {
    ws: VERIFY,
    mqtt: VERIFY,
    leaf: VERIFY,
    admits: { others: "certificate", nats: ALL },
  },
  "another authority for MQTT and leaf nodes than for WebSocket": {
    ws: VERIFY,
    mqtt: OTHER_VERIFY,
    leaf: OTHER_VERIFY,
    admits: { others: "", nats: ALL, ws: "certificate" },
  },
  "pinned keys for MQTT, and mapped certificates at the WebSocket port": {
    top: WITH_PUMP,
    ws: MAP,
    mqtt: OTHER_PIN,
    admits: { others: "app", "ws": "certificate", "mqtt": "", "ws/mqtt": "", "ws/leafnode": "" },
  },
  "two authorities that name the same user": {
    top: WITH_PUMP,
    ws: MAP,
    mqtt: TWO_PORTS + OTHER_MAP,
    admits: { others: "app", "ws": "certificate", "mqtts": "", "ws/mqtt": "", "ws/leafnode": "" },
  },
  "a password file on two ports": {
    mqtt: FILE + TWO_PORTS + secured(),
    admits: { others: "", "mqtt": "dev", "mqtts": "dev", "ws/mqtt": "dev" },
  },
  "a password file with anonymous clients, and a password of the WebSocket port": {
    mqtt: `${FILE}allow_anonymous: true`,
    ws: WEB,
    admits: { others: "", "mqtt": "nothing dev", "ws/mqtt": "dev", "ws": "web", "ws/leafnode": "web" },
  },
  "a password file, users, and the common name on a second port": {
    top: users("{ user: client }"),
    mqtt: `${FILE}${TWO_PORTS}use_identity_as_username: true\n${VERIFY}`,
    admits: { others: "app", "mqtt": "app dev", "ws/mqtt": "app dev", "mqtts": "certificate" },
  },
  "a common name without users": {
    mqtt: `${TWO_PORTS}use_identity_as_username: true\n${VERIFY}`,
    admits: { others: "", mqtts: "certificate" },
  },
  "a common name that is none of the users": {
    top: users(),
    mqtt: `use_identity_as_username: true\n${VERIFY}`,
    admits: { others: "app", mqtt: "" },
  },
  "an auth callout, whose own user has a certificate": {
    top: `accounts { AUTH { users: [{ user: auth, password: p }, { user: "${PUMP}" }], jetstream: enabled }
      APP { jetstream: enabled } }
      authorization { timeout: 30, auth_callout {
        issuer: ${callout.issuer.getPublicKey()}, auth_users: [auth, "${PUMP}"], account: AUTH } }`,
    mqtt: MAP,
    admits: { others: "web", mqtt: "certificate" },
  },
};

function streamTo(url: URL, { hasCertificate }: Login): Duplex {
  const identity = hasCertificate ? { cert: clientIdentity.certificate, key: clientIdentity.key } : {};
  const options = { ca: authority, servername: "localhost", ...identity };
  if (url.protocol.startsWith("ws")) {
    const socket = new WebSocket(url.href, { ...options, perMessageDeflate: false });
    return createWebSocketStream(socket);
  }
  const address = { host: url.hostname, port: Number(url.port) };
  return /^(tls|mqtts):/.test(url.protocol) ? tls.connect({ ...address, ...options }) : net.connect(address);
}

async function logsIn(endpoint: Endpoint, url: URL, login: Login): Promise<boolean> {
  const { user, pass, token } = login;
  const isMqtt = endpoint.includes("mqtt");
  const credentials = token === undefined ? { username: user, password: pass } : { username: "x", password: token };
  const stream = streamTo(url, login);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  let heard = "";
  for (const event of ["error", "end", "close"]) stream.on(event, () => resolve(false));
  stream.on("data", (chunk: Buffer) => {
    heard += chunk.toString("latin1");
    if (isMqtt ? heard.length >= 4 : /PONG|-ERR/.test(heard)) resolve(isMqtt ? heard[3] === "\0" : !/-ERR/.test(heard));
  });
  if (isMqtt) stream.write(generate({ cmd: "connect", clientId: "", clean: true, ...credentials as object }));
  else {
    await Promise.race([once(stream, "data").catch(() => {}), promise]);
    const request = { user, pass, auth_token: token, verbose: false, name: crypto.randomUUID() };
    stream.write(Buffer.from(`CONNECT ${JSON.stringify(request)}\r\nPING\r\n`));
  }
  return await deadline(promise, () => new Error(`no verdict at ${url}: ${heard}`)).finally(() => stream.destroy());
}

async function start(fixture: Scenario, { top = "", ws = "", mqtt = "", leaf = "" }: Row) {
  const [listen, passwords] = ['listen: "127.0.0.1:-1"\n', `${fixture.folder}/passwords`];
  Deno.writeTextFileSync(passwords, `dev:${PBKDF2_HASH}\n`);
  const [tlsPort, leafPort] = [freePort(), freePort()];
  const { server } = await serverInProcess(
    fixture,
    `${top}\nwebsocket { ${listen}${ws.includes("tls") ? "" : "no_tls: true"}\n${ws} }
    mqtt { ${listen}${mqtt.replace("PASSWORDS", `"${passwords}"`).replace("TLS_PORT", `${tlsPort}`)} }
    leafnodes { listen: "127.0.0.1:${leafPort}", compression: off\n${leaf} }`,
    "data",
    ({ nats }) => nats.authTimeout = nats.leafNodes.authTimeout = 30,
  );
  const scheme = (block: string) => block.includes("tls {") ? "tls" : "nats";
  const urls: Record<Endpoint, string | undefined> = {
    "nats": server.url.replace(/^\w+/, scheme(top)),
    "ws": server.webSocketUrl,
    "mqtt": server.mqttUrl,
    "mqtts": mqtt.includes(TWO_PORTS) ? `mqtts://127.0.0.1:${tlsPort}` : undefined,
    "ws/mqtt": `${server.webSocketUrl}/mqtt`,
    "leaf": `${scheme(leaf)}://127.0.0.1:${leafPort}`,
    "ws/leafnode": `${server.webSocketUrl}/leafnode`,
  };
  if (top.includes("auth_callout")) {
    const service = await callout.serve(
      server.url,
      (request) => callout.responseTo(request, callout.userOf(request) === "web" ? {} : { error: "no" }),
    );
    fixture.finally(() => service.close());
  }
  return urls;
}

for (const [name, row] of Object.entries(TABLE)) {
  scenario(`logins with ${name}`, async (fixture) => {
    const urls = await start(fixture, row);
    const [actual, expected]: Record<string, string>[] = [{}, {}];
    for (const endpoint of ENDPOINTS) {
      const url = urls[endpoint];
      if (url === undefined) continue;
      const methods = Object.entries(METHODS).filter(([, login]) =>
        !login.hasCertificate || /^(tls|wss|mqtts)/.test(url)
      );
      const verdicts = await Promise.all(methods.map(([, login]) => logsIn(endpoint, new URL(url), login)));
      actual![endpoint] = verdicts.every(Boolean)
        ? ALL
        : methods.flatMap(([name], i) => verdicts[i] ? name : []).join(" ");
      expected![endpoint] = row.admits[endpoint] ?? row.admits.others;
    }
    assert.deepEqual(actual, expected);
  });
}

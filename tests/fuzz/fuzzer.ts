/** Sends damaged traffic to every port of one server, and checks that its other clients are served throughout. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import net from "node:net";
import { connect } from "@nats-io/transport-node";
import { authority, certificatePath, clientIdentity } from "../support/certificates.ts";
import { deadline } from "../support/deadline.ts";
import { connectDevice } from "../support/mqtt/mqtt_clients.ts";
import { api, PATIENT } from "../support/nats/permission_site.ts";
import { freePorts } from "../support/ports.ts";
import type { Scenario } from "../support/scenario.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { type Path, play } from "./connection.ts";
import * as traffic from "./traffic.ts";

/** The connections of one seed. */
const CONNECTIONS = 60;
const CONCURRENT = 12;
const FAULT = /\[FTL\]|This is a bug|Uncaught|panicked/;

const FUZZ_RIGHTS = `{ publish: ["fuzz.>", "$MQTT.publish.fuzz.>", "$JS.API.*.*.FUZZ", "$JS.API.*.*.FUZZ.>",
  "$JS.API.*.*.*.FUZZ.>", "$JS.ACK.FUZZ.>", "_STAN.discover.>", "_STAN.pub.>", "_STAN.sub.>"] }`;

export interface Fuzzer {
  /** Throws if the server has ended, has logged a bug, or has failed another client. */
  run(seed: number): Promise<void>;
  /** The number of connections by path. */
  readonly counts: ReadonlyMap<string, number>;
}

/** Starts a cluster of one node, which has every kind of port. `verifies`: its TLS ports demand a client certificate, as routes with TLS do. */
export async function startFuzzer(fixture: Scenario, usesTls: boolean, verifies = usesTls): Promise<Fuzzer> {
  const [client, webSocket, mqtt, leaf, route, link, monitor, hub] = freePorts(8) as number[];
  const files = ["cert_file", "key_file", "ca_file"].map((key, i) =>
    `${key}: ${JSON.stringify(certificatePath(["server.pem", "server.key", "authority.pem"][i]!))}`
  );
  const tls = usesTls ? `tls { ${files}, verify: ${verifies}, timeout: 60 }` : "";
  const remotes = ["nats-leaf://127.0.0.1", "ws://127.0.0.1"].map((url) =>
    `{ url: "${url}:${hub}", account: EDGE_${url[0]} }`
  );
  Deno.writeTextFileSync(
    `${fixture.folder}/server.conf`,
    `server_name: n, listen: 127.0.0.1:${client}, proxy_protocol: true, ${
      usesTls ? "https" : "http"
    }: 127.0.0.1:${monitor}
    ${tls}
    authorization { timeout: 60 }
    accounts { APP { jetstream: enabled, users: [{ user: admin, password: p }, { user: fuzz, password: p, permissions: ${FUZZ_RIGHTS} }] }
      EDGE_n {}, EDGE_w {} }
    jetstream { store_dir: data }
    streaming { username: admin, password: p, store_limits { max_channels: 20, max_msgs: 100 }
      cluster { node_id: n, bootstrap: true, links_listen: "127.0.0.1:${link}" } }
    websocket { listen: 127.0.0.1:${webSocket}, compression: true, handshake_timeout: "60s", ${tls || "no_tls: true"} }
    mqtt { listen: 127.0.0.1:${mqtt}, ${tls} }
    cluster { name: fuzz, listen: 127.0.0.1:${route}, authorization { user: fuzz, password: p }, ${
      verifies ? tls : ""
    } }
    leafnodes { listen: 127.0.0.1:${leaf}, compression: s2_fast, reconnect: "50ms", remotes: [${remotes}], ${tls} }`,
  );
  const [first, later] = usesTls ? ["first", "after info"] as const : [];
  const paths: readonly (Path & { readonly port: number | undefined })[] = [
    { name: "client", port: client, conversation: traffic.nats, tls: later, acceptsProxy: true },
    { name: "client over WebSocket", port: webSocket, conversation: traffic.nats, tls: first, webSocket: "/" },
    { name: "MQTT", port: mqtt, conversation: traffic.mqtt, tls: first },
    { name: "MQTT over WebSocket", port: webSocket, conversation: traffic.mqtt, tls: first, webSocket: "/mqtt" },
    { name: "leaf", port: leaf, conversation: traffic.leaf, tls: later, acceptsS2: true },
    { name: "leaf over WebSocket", port: webSocket, conversation: traffic.leaf, tls: first, webSocket: "/leafnode" },
    { name: "route", port: route, conversation: traffic.route, tls: verifies ? first : undefined },
    { name: "direct link", port: link, conversation: traffic.stranger },
    { name: "monitoring", port: monitor, conversation: traffic.http, tls: first },
  ];
  const counts = new Map<string, number>();
  const count = (name: string) => counts.set(name, (counts.get(name) ?? 0) + 1);
  let hubRandom = new SeededRandom(0);
  const hubListener = net.createServer((socket) => void playHub(socket, hubRandom.fork()).then(count));
  fixture.finally(() => void hubListener.close());
  hubListener.listen(hub, "127.0.0.1");

  const server = await fixture.launch(["-c", "server.conf"]).ready();
  const serve = await startWitnesses(fixture, usesTls, { client, webSocket });
  const ended = server.ended.then(() => Promise.reject(new Error("the server has ended")));
  ended.catch(() => {});
  const run = async (seed: number) => {
    const random = new SeededRandom(seed);
    hubRandom = random.fork();
    const plans = Array.from({ length: CONNECTIONS }, () => [random.pick(paths), random.fork()] as const);
    const work = async () => {
      for (let plan = plans.pop(); plan !== undefined; plan = plans.pop()) {
        await play(net.connect(plan[0].port ?? 0, "127.0.0.1"), ...plan);
        count(plan[0].name);
      }
    };
    const watch = async () => {
      do await serve(); while (plans.length > 0);
    };
    try {
      await Promise.race([ended, Promise.all([watch(), ...Array.from({ length: CONCURRENT }, work)]).then(serve)]);
      assert.deepEqual(server.lines.filter((line) => FAULT.test(line)), []);
      // A long run would otherwise keep the whole log.
      server.lines.splice(0, server.lines.length - 100);
    } catch (cause) {
      throw new Error(`seed ${seed}: ${(cause as Error).message}\n${server.tail(30)}`, { cause });
    }
  };
  return { run, counts };
}

/** Returns a function that checks two clients which never reconnect: one of NATS, and one of MQTT with compression over WebSocket. */
async function startWitnesses(fixture: Scenario, usesTls: boolean, ports: Record<string, number | undefined>) {
  const identity = { ca: authority, cert: clientIdentity.certificate, key: clientIdentity.key };
  const login = { user: "admin", pass: "p", reconnect: false, ...PATIENT, ...usesTls && { tls: identity } };
  const nc = await connect({ servers: `localhost:${ports["client"]}`, ...login });
  fixture.closeAtEnd(nc);
  await api(nc, "STREAM.CREATE.FUZZ", {
    name: "FUZZ",
    subjects: ["fuzz.*"],
    max_msgs: 50,
    allow_direct: true,
    allow_msg_ttl: true,
  });
  await api(nc, "STREAM.CREATE.WITNESS", { name: "WITNESS", subjects: ["witness.*"], max_msgs: 10 });
  const url = `${usesTls ? "wss" : "ws"}://localhost:${ports["webSocket"]}/mqtt`;
  const options = {
    username: "admin",
    password: "p",
    keepalive: 0,
    wsOptions: { perMessageDeflate: true, ...identity },
  };
  const device = await connectDevice(fixture, url, options);
  await device.client.subscribeAsync("witness/+", { qos: 1 });
  let sequence = 0;
  return async () => {
    const text = `${++sequence} `.repeat(100);
    assert.equal((await nc.request("witness.nats", text, PATIENT)).json<{ seq: number }>().seq, 2 * sequence - 1);
    await deadline(device.client.publishAsync("witness/mqtt", text, { qos: 1 }), () => new Error("no PUBACK"));
    assert.deepEqual(await device.take(2), [`witness/nats ${text}`, `witness/mqtt ${text}`]);
  };
}

/** A leaf node speaks first only over WebSocket. Returns the path's name. */
async function playHub(socket: net.Socket, random: SeededRandom): Promise<string> {
  const request = await new Promise<string>((resolve) => {
    socket.on("error", () => {}).once("data", (chunk) => resolve(String(chunk)));
    setTimeout(resolve, 100, "");
  });
  const key = /Sec-WebSocket-Key: (\S+)/.exec(request)?.[1];
  const accept = createHash("sha1").update(`${key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
  const upgraded = Buffer.from(
    `HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${accept}\r\n` +
      "Sec-WebSocket-Extensions: permessage-deflate; server_no_context_takeover; client_no_context_takeover\r\n\r\n",
  );
  const name = key === undefined ? "hub" : "hub over WebSocket";
  await play(socket, { name, conversation: traffic.hub, ...key !== undefined && { upgraded } }, random);
  return name;
}

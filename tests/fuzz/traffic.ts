/** Valid conversations in each protocol, as the pieces that a peer writes. */
import { Buffer } from "node:buffer";
import { constants, deflateRawSync } from "node:zlib";
import { generate, type Packet } from "mqtt-packet";
import { ConnectRequest, PubMsg, SubscriptionRequest } from "../../src/protocol/messages/client_messages.ts";
import type { SeededRandom } from "../support/seeded_random.ts";

export type Conversation = (random: SeededRandom) => Buffer[];

const HEADERS = "NATS/1.0\r\nNats-Msg-Id: 7\r\nNats-Trace-Dest: fuzz.trace\r\nNats-TTL: 5s\r\n\r\n";

const line = (verb: string, json: object) => Buffer.from(`${verb} ${JSON.stringify(json)}\r\n`);
const lines = (...texts: string[]) => texts.map((text) => Buffer.from(`${text}\r\n`));
const payloadOf = (random: SeededRandom) => "0123456789".repeat(random.pick([0, 1, 1, 30, 30, 7_000, 20_000]));

function message(head: string, payload: string | Uint8Array, headers = ""): Buffer {
  const body = Buffer.concat([Buffer.from(headers), Buffer.from(payload)]);
  const sizes = headers === "" ? body.length : `${headers.length} ${body.length}`;
  return Buffer.concat([Buffer.from(`${head} ${sizes}\r\n`), body, Buffer.from("\r\n")]);
}

export const nats: Conversation = (random) => {
  const clientId = `c${random.below(20)}`;
  const request = (subject: string, json: object) => message(`PUB $JS.API.${subject} _INBOX.f.1`, JSON.stringify(json));
  const stan = (subject: string, bytes: Uint8Array) => message(`PUB _STAN.${subject} _INBOX.f.2`, bytes);
  const config = {
    name: clientId,
    ack_policy: "explicit",
    max_deliver: 3,
    filter_subject: "fuzz.*",
    inactive_threshold: 1e9,
  };
  return [
    line("CONNECT", { user: "fuzz", pass: "p", headers: true, no_responders: true, protocol: 1, verbose: false }),
    ...lines("PING", "SUB fuzz.> q 1", "SUB _INBOX.f.* 2"),
    message("PUB fuzz.a _INBOX.f.0", payloadOf(random)),
    message("HPUB fuzz.b _INBOX.f.0", payloadOf(random), HEADERS),
    request(`CONSUMER.CREATE.FUZZ.${clientId}`, { stream_name: "FUZZ", config }),
    request(`CONSUMER.MSG.NEXT.FUZZ.${clientId}`, { batch: 2, expires: 1e8, max_bytes: 100_000 }),
    request("DIRECT.GET.FUZZ", { seq: 1, next_by_subj: "fuzz.*", batch: 2 }),
    message(`PUB $JS.ACK.FUZZ.${clientId}.1.2.3.4.5`, '-NAK {"delay":1000}'),
    message("HPUB $MQTT.publish.fuzz.c _INBOX.f.3", "x", "NATS/1.0\r\nMqtt-Message-Expiry: 5\r\n\r\n"),
    stan("discover.test-cluster", ConnectRequest.encode({ clientId, heartbeatInbox: "_INBOX.f.4", protocol: 1 })),
    stan("pub.test-cluster.fuzz", PubMsg.encode({ clientId, guid: "g", subject: "fuzz", data: Buffer.from("x") })),
    stan(
      "sub.test-cluster",
      SubscriptionRequest.encode({ clientId, subject: "fuzz", inbox: "_INBOX.f.5", maxInFlight: 1, ackWaitInSecs: 5 }),
    ),
    ...lines("UNSUB 1 5", "PONG", "PING"),
  ];
};

export const mqtt: Conversation = (random) => {
  const protocolVersion = random.pick([4, 5, 5] as const);
  const properties = {
    responseTopic: "fuzz/r",
    userProperties: { a: "b" },
    messageExpiryInterval: 5,
    contentType: "t",
  };
  const publish = { cmd: "publish", topic: "fuzz/a", payload: payloadOf(random), dup: false, retain: false } as const;
  const packets: Packet[] = [
    {
      ...{
        cmd: "connect",
        protocolVersion,
        clientId: `c${random.below(20)}`,
        keepalive: 30,
        clean: random.chance(0.8),
      },
      ...{ username: "fuzz", password: Buffer.from("p"), properties: { sessionExpiryInterval: 2, receiveMaximum: 5 } },
      will: { topic: "fuzz/will", payload: Buffer.from("gone"), qos: 1, properties: { willDelayInterval: 1 } },
    },
    {
      cmd: "subscribe",
      messageId: 1,
      subscriptions: [{ topic: "fuzz/+", qos: 2 }, { topic: "$share/g/fuzz/#", qos: 1 }],
    },
    { ...publish, qos: 0, properties: { ...properties, topicAlias: 1 } },
    { ...publish, qos: 1, messageId: 2, retain: true, payload: "r", properties },
    { ...publish, qos: 2, messageId: 3, payload: "x" },
    ...(["pubrel", "puback", "pubrec", "pubcomp"] as const).map((cmd) => ({ cmd, messageId: 3 })),
    { cmd: "unsubscribe", messageId: 4, unsubscriptions: ["fuzz/+"] },
    { cmd: "pingreq" },
    { cmd: "disconnect", reasonCode: 4 },
  ];
  return packets.map((packet) => Buffer.from(generate(packet, { protocolVersion })));
};

const leafTraffic: Conversation = (random) => [
  ...lines("LS+ fuzz.>", "LS+ fuzz.q workers 2", "PING", "PROV reply fuzz.a fuzz.b.>"),
  message("LMSG fuzz.a + _INBOX.f.1 workers", payloadOf(random)),
  message("HMSG fuzz.b $JS.ACK.S.C.1.2.3.4.5@fuzz.c", payloadOf(random), HEADERS),
  message(
    "LMSG fuzz.API.CONSUMER.CREATE.FUZZ _INBOX.f.2",
    '{"stream_name":"FUZZ","config":{"deliver_subject":"fuzz.d"}}',
  ),
  ...lines("LS- fuzz.>", "PONG"),
];

export const leafConnect = (random: SeededRandom) =>
  line("CONNECT", {
    user: "fuzz",
    pass: "p",
    name: `leaf${random.below(1e6)}`,
    headers: true,
    protocol: 2,
    provenance: true,
  });

export const leaf: Conversation = (random) => [leafConnect(random), ...leafTraffic(random)];

/** What a hub sends to the server, which has dialed it. */
export const hub: Conversation = (random) => {
  const info = { server_id: "HUB", client_id: 1, leafnode_urls: [], headers: true, max_payload: 1_048_576, proto: 2 };
  return [
    line("INFO", info),
    line("INFO", { ...info, connect_info: true, export: { allow: ["fuzz.>"] } }),
    ...leafTraffic(random),
  ];
};

/** Its INFO names no address, so that the server dials nobody. */
export const route: Conversation = (random) => {
  const id = `ROUTE${random.below(1e6)}`;
  return [
    line("CONNECT", { user: "fuzz", pass: "p", name: id, cluster: "fuzz", headers: true, verbose: false }),
    line("INFO", { server_id: id, headers: true, proto: 2, lnoc: true, resumable: true, cluster: "fuzz" }),
    ...lines("RS+ APP fuzz.>", "RS+ APP fuzz.q workers 2", "LS+ edge APP fuzz.e", "PING", "PROV muted"),
    message("RMSG APP fuzz.a + _INBOX.f.1 workers", payloadOf(random)),
    message("HMSG APP fuzz.b _INBOX.f.1", payloadOf(random), HEADERS),
    ...lines("RACK 10", "RS- APP fuzz.>", "PONG"),
  ];
};

const PAGES = [
  "/varz",
  "/connz?subs=1&limit=5&sort=rtt",
  "/jsz?consumers=true",
  "/streaming/channelsz?offset=1",
  "/metrics",
  "/",
];

export const http: Conversation = (random) => {
  const body = '{"user":"fuzz","password":"p"}';
  return lines(
    `GET ${random.pick(PAGES)} HTTP/1.1\r\nHost: localhost\r\nAccept-Encoding: gzip\r\nCookie: a=b\r\n`,
    `POST /login HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length + 2}\r\n\r\n${body}`,
    "POST /varz HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n",
  );
};

/** Only a node has the token that opens a direct link, so this is what a stranger can send there. */
export const stranger: Conversation = (random) => [Buffer.alloc(4 + random.below(200), random.below(256))];

export function proxyHeader(random: SeededRandom): Buffer {
  if (random.chance(0.5)) return Buffer.from("PROXY TCP4 192.0.2.1 192.0.2.2 4000 4222\r\n");
  return Buffer.from("0d0a0d0a000d0a515549540a2111000cc0000201c00002020fa0107e", "hex");
}

export function upgradeRequest(path: string, isCompressed: boolean): Buffer {
  return lines(
    `GET ${path} HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n` +
      "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nOrigin: http://localhost\r\n" +
      (isCompressed ? "Sec-WebSocket-Extensions: permessage-deflate; client_max_window_bits=15\r\n" : ""),
  )[0]!;
}

export function deflated(message: Buffer): Buffer {
  return deflateRawSync(message, { finishFlush: constants.Z_SYNC_FLUSH }).subarray(0, -4);
}

/** Returns the WebSocket frames of one message. A mask of zeros leaves the payload as it is. */
export function framed(payload: Buffer, isCompressed: boolean, isMasked: boolean, random: SeededRandom): Buffer {
  const frame = (first: number, data: Buffer) => {
    const size = Buffer.alloc(data.length < 126 ? 0 : data.length < 65_536 ? 2 : 8);
    if (size.length > 0) size.writeUIntBE(data.length, Math.max(0, size.length - 4), Math.min(size.length, 4));
    const second = (isMasked ? 0x80 : 0) | (size.length === 0 ? data.length : size.length === 2 ? 126 : 127);
    return Buffer.concat([Uint8Array.of(first, second), size, Buffer.alloc(isMasked ? 4 : 0), data]);
  };
  const binary = isCompressed ? 0x42 : 0x02;
  if (random.chance(0.8)) return frame(0x80 | binary, payload);
  const cut = random.below(payload.length + 1);
  const ping = frame(0x89, Buffer.from("ping"));
  return Buffer.concat([frame(binary, payload.subarray(0, cut)), ping, frame(0x80, payload.subarray(cut))]);
}

/** Extreme input for the parsers of clients, WebSocket, routes and leaf connections. */
import assert from "node:assert/strict";
import { deflateRawSync } from "node:zlib";
import { Buffer } from "node:buffer";
import { encodeChunks } from "../../../src/protocol/bytes/s2_stream.ts";
import { peerConnect, peerInfo } from "../nats/raw_route_peer.ts";
import type { Shape, Target, Wire } from "./target.ts";
import { deep, headerBlocks, MAX_PAYLOAD, near, overlapping, times, withHeaders } from "./texts.ts";

const LOGIN = { user: "a", pass: "a", verbose: false };
const UPGRADE =
  "GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n" +
  "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";
const PING_FRAME = Buffer.from([0x89, 0x80, 0, 0, 0, 0]);
const END = "SUB end 1\r\nPUB end 0\r\n\r\n";
const DEFLATE = "Sec-WebSocket-Extensions: permessage-deflate\r\n";

/** The head of a WebSocket frame whose mask changes nothing. */
function frameHead(first: number, length: number): Buffer {
  const head = Buffer.from([first, 0x80 | 127, ...times(12, () => 0)]);
  head.writeUint32BE(length, 6);
  return head;
}

function webSocket(target: Target, fields = ""): Promise<Wire> {
  return target.dial("webSocket").ask("\r\n\r\n", `${UPGRADE}${fields}\r\n`);
}

/** A PONG is compressed if it shares its frame with an INFO, so the PING is repeated. */
async function loggedIn(wire: Wire): Promise<Wire> {
  const connect = `CONNECT ${JSON.stringify(LOGIN)}\r\n`;
  await wire.send(frameHead(0x82, connect.length), connect);
  while (!wire.text.includes("PONG") && !wire.isClosed) {
    await wire.ask("\x8a", frameHead(0x82, 6), "PING\r\n", PING_FRAME);
  }
  return wire;
}

function leafConnect(name: string): string {
  return `CONNECT ${JSON.stringify({ ...LOGIN, name, headers: true })}\r\n`;
}

function leaf(target: Target, name = "leaf"): Promise<Wire> {
  return target.dial("leaf").flush(leafConnect(name));
}

/** Another account's large messages pass until a stalled connection has been closed. */
async function assertOthersPublish(target: Target): Promise<void> {
  const wire = await target.nats("b");
  const publish = () => wire.flush(`PUB a ${MAX_PAYLOAD}\r\n`, new Uint8Array(MAX_PAYLOAD), "\r\n");
  await publish();
  await target.server.line(/closing a client that has stalled/);
  await publish();
  assert.ok(!wire.isClosed, "a healthy client is closed");
}

function route(target: Target): Promise<Wire> {
  return target.dial("route").flush(peerConnect(LOGIN), peerInfo());
}

export const NATS_SHAPES: Record<string, Shape> = {
  "NATS: deep subscriptions": async (target, random) => {
    const length = near(target.maxControlLine - 16, random);
    const level = random.pick(["a.", "*."]);
    const wire = await target.nats();
    await wire.flush(...times(8e6 / length, (i) => `SUB ${deep(i, length, level)} ${i}\r\n`));
    await wire.flush(...times(8e6 / length, (i) => `PUB ${deep(i >> 1, length)} 0\r\n\r\n`));
  },
  "NATS: many subscriptions": async (target, random) => {
    const queue = random.pick([() => "", (i: number) => `q${i}`]);
    await (await target.nats()).flush(times(300_000, (i) => `SUB s.${i} ${queue(i)} ${i}\r\n`).join(""));
  },
  "NATS: long subscription ids": async (target) => {
    await (await target.nats()).flush(...times(20_000, (i) => `SUB s ${`${i}`.padEnd(4_000, "x")}\r\n`));
  },
  "NATS: one message for many subscriptions": async (target) => {
    const wire = await (await target.nats()).flush(...times(1_000, (i) => `SUB a ${i}\r\n`));
    await wire.flush(`PUB a ${MAX_PAYLOAD}\r\n`, new Uint8Array(MAX_PAYLOAD), "\r\n");
  },
  "NATS: large messages for stalled subscribers": async (target) => {
    for (let i = 0; i < 10; i++) (await (await target.nats()).flush(...times(30, (id) => `SUB a ${id}\r\n`))).stall();
    await (await target.nats()).flush(`PUB a ${MAX_PAYLOAD}\r\n`, new Uint8Array(MAX_PAYLOAD), "\r\n");
  },
  "NATS: stalled publishers of large messages": async (target) => {
    const [head, most] = [`PUB a ${MAX_PAYLOAD}\r\n`, new Uint8Array(MAX_PAYLOAD - 1)];
    const healthy = await Promise.all(times(5, () => target.nats()));
    const stall = (count: number) => Promise.all(times(count, async () => (await target.nats()).push(head, most)));
    await stall(16);
    await Promise.all(healthy.map((wire) => wire.flush(head, most, "x\r\n")));
    await stall(100);
    await assertOthersPublish(target);
    assert.ok(
      healthy.every((wire) => !wire.isClosed),
      `a healthy client is closed; server runs: ${target.server.running}`,
    );
  },
  "NATS: many healthy publishers of large messages": async (target) => {
    const message = Buffer.from(`PUB a ${MAX_PAYLOAD}\r\n${"x".repeat(MAX_PAYLOAD)}\r\n`);
    const frame = Buffer.concat([frameHead(0x82, message.length), message]);
    const wires = await Promise.all(times(100, () => target.nats()));
    const browsers = await Promise.all(times(50, async () => loggedIn(await webSocket(target))));
    await Promise.all([
      ...wires.map((wire) => wire.flush(message)),
      ...browsers.map((wire) => wire.ask("PONG", frame, frameHead(0x82, 6), "PING\r\n")),
    ]);
    assert.ok([...wires, ...browsers].every((wire) => !wire.isClosed), "a healthy client is closed");
  },
  "HTTP: stalled requests": async (target) => {
    const request = Buffer.from(`GET /varz HTTP/1.1\r\nHost: h\r\nCookie: ${"x".repeat(60_000)}`);
    for (let i = 0; i < 15; i++) {
      await Promise.all(times(100, () => target.dial("http").send(request)));
      const check = await target.dial("http").ask("\r\n\r\n", "GET /healthz HTTP/1.1\r\nHost: h\r\n\r\n");
      assert.match(check.text, /^HTTP\/1.1 200 /);
    }
  },
  "NATS: overlapping queue groups": async (target) => {
    const wire = await target.nats();
    await wire.flush(...overlapping(13, "*", ".").map((each, i) => `SUB ${each} q${i} ${i}\r\n`));
    await wire.flush(`PUB ${times(13, () => "a").join(".")} 0\r\n\r\n`);
  },
  "NATS: many headers, traced and across accounts": async (target, random) => {
    const [wire, service] = [await target.nats(), await target.nats("b")];
    await service.flush("SUB ask 1\r\n");
    const first = random.pick(["Uber-Trace-Id: 1:2:3:1\r\n", "Nats-Trace-Dest: t\r\n", "traceparent: 00-1-2-01\r\n"]);
    for (const block of headerBlocks(MAX_PAYLOAD, first)) await wire.flush(withHeaders("HPUB ask reply", block));
  },
  "NATS: lines and messages at their limits": async (target, random) => {
    for (const past of [0, 1]) {
      const length = target.maxControlLine + past;
      for (const filler of [" ", "[", "a "]) {
        await target.dial("nats").flush(`CONNECT ${filler.repeat(length).slice(0, length)}\r\n`);
      }
      const size = near(MAX_PAYLOAD, random);
      await (await target.nats()).flush(`PUB a ${size}\r\n`, new Uint8Array(size), "\r\n");
      await (await target.nats()).flush(`PUB ${"a ".repeat(length / 2)}\r\n`);
    }
  },
  "WebSocket: incomplete requests": async (target) => {
    const request = Buffer.from(UPGRADE + "a:b\r\n".repeat(13_000));
    for (let i = 0; i < 20; i++) await Promise.all(times(50, () => target.dial("webSocket").send(request)));
  },
  "WebSocket: many fields": async (target, random) => {
    const fields = random.pick([
      "a:b\r\n".repeat(13_000),
      `Cookie: ${"a=b;".repeat(16_000)}\r\n`,
      DEFLATE.repeat(1_300),
    ]);
    for (let i = 0; i < 20; i++) await webSocket(target, fields);
  },
  "WebSocket: incomplete frames before the login": (target) => {
    const bytes = new Uint8Array(8 * MAX_PAYLOAD);
    return Promise.all(times(30, async () => (await webSocket(target)).send(frameHead(0x82, bytes.length + 1), bytes)));
  },
  "WebSocket: compressed fragments before the login": async (target) => {
    for (const size of [130_000, 16 * MAX_PAYLOAD]) {
      const block = deflateRawSync(new Uint8Array(size), { finishFlush: 2 });
      // The reply to a ping frame shows that the fragment has been inflated.
      const frames = [frameHead(0x42, block.length), block, PING_FRAME];
      await Promise.all(times(150, async () => (await webSocket(target, DEFLATE)).ask("\x8a", ...frames)));
    }
  },
  "WebSocket: stalled messages after the login": async (target) => {
    const bytes = new Uint8Array(4 * MAX_PAYLOAD);
    const block = deflateRawSync(new Uint8Array(8 * MAX_PAYLOAD), { finishFlush: 2 });
    for (let i = 0; i < 20; i++) {
      (await loggedIn(await webSocket(target))).push(frameHead(0x82, bytes.length + 1), bytes);
      (await loggedIn(await webSocket(target, DEFLATE))).push(frameHead(0x42, block.length), block);
      // A message is inflated only when it is complete, so only its compressed bytes take memory.
      (await loggedIn(await webSocket(target, DEFLATE))).push(frameHead(0xc2, bytes.length + 1), bytes);
    }
    await assertOthersPublish(target);
  },
  "WebSocket: the largest compressed messages": async (target) => {
    for (const megabytes of [9, 17]) {
      const wire = await loggedIn(await webSocket(target, DEFLATE));
      const text = `PUB a 1000000\r\n${"x".repeat(1_000_000)}\r\n`.repeat(megabytes);
      const block = deflateRawSync(text, { finishFlush: 2 }).subarray(0, -4);
      const frames = times(12, () => [frameHead(0xc2, block.length), block]).flat();
      await wire.ask("MSG end", ...frames, frameHead(0x82, END.length), END);
    }
  },
  "WebSocket: idle clients after large compressed messages": async (target) => {
    const text = `PUB a ${MAX_PAYLOAD}\r\n${"x".repeat(MAX_PAYLOAD)}\r\n`;
    const block = deflateRawSync(text, { level: 0, finishFlush: 2 }).subarray(0, -4);
    for (let i = 0; i < 80; i++) {
      const wire = await loggedIn(await webSocket(target, DEFLATE));
      await wire.ask("\x8a", frameHead(0xc2, block.length), block, PING_FRAME);
    }
  },
  "WebSocket: tiny fragments": async (target) => {
    const wire = await loggedIn(await webSocket(target));
    await wire.ask("MSG end", frameHead(2, 0), "\0\x81\0\0\0\0\n".repeat(1_000_000), frameHead(0x80, END.length), END);
  },
  "routes and leaf nodes: long lines before the login": async (target) => {
    const line = Buffer.from(`CONNECT ${"[".repeat(250_000)}`);
    for (const port of ["route", "leaf"] as const) {
      for (let i = 0; i < 8; i++) await Promise.all(times(50, () => target.dial(port).send(line)));
    }
  },
  "leaf nodes: large compressed blocks before the login": async (target) => {
    const block = new Uint8Array(4_000_000);
    const info = `INFO ${JSON.stringify({ server_id: "leaf", compression: "s2_fast" })}\r\n`;
    await Promise.all(times(40, async () => {
      const wire = await target.dial("leaf").ask("\r\n");
      await (await wire.ask("S2sTwO", info)).send("\x01\0\0\x40", block);
    }));
  },
  "leaf nodes: stalled large messages and blocks": async (target) => {
    const [block, most] = [new Uint8Array(4_000_000), new Uint8Array(MAX_PAYLOAD - 1)];
    const info = `INFO ${JSON.stringify({ server_id: "leaf", compression: "s2_fast" })}\r\n`;
    for (let i = 0; i < 30; i++) {
      (await leaf(target, `plain${i}`)).push(`LMSG a ${MAX_PAYLOAD}\r\n`, most);
      const wire = await (await target.dial("leaf").ask("\r\n")).ask("S2sTwO", info);
      await wire.ask("PONG", encodeChunks(Buffer.from(`${leafConnect(`framed${i}`)}PING\r\n`), false));
      wire.push("\x01\0\0\x40", block);
    }
    await assertOthersPublish(target);
  },
  "leaf nodes: the largest WebSocket frames": async (target) => {
    const wire = await target.dial("webSocket").ask("\r\n\r\n", `${UPGRADE.replace("/", "/leafnode")}\r\n`);
    const login = `${leafConnect("leaf")}PING\r\n`;
    await wire.ask("PONG", frameHead(0x82, login.length), login);
    const message = Buffer.from(`LMSG a 1000000\r\n${"x".repeat(1_000_000)}\r\n`);
    await wire.ask("PONG", frameHead(0x82, 64 * message.length + 6), ...times(64, () => message), "PING\r\n");
    assert.ok(!wire.isClosed, "the leaf node is closed");
  },
  "leaf nodes: deep interest and many queue names": async (target, random) => {
    const wire = await leaf(target);
    const length = random.pick([4_000, 100_000, MAX_PAYLOAD - 16]);
    await wire.flush(...times(8e6 / length, (i) => `LS+ ${deep(i, length)}\r\n`));
    await wire.flush(`LMSG ${deep(0, length)} 0\r\n\r\n`, `LMSG a | ${"q ".repeat(500_000)}0\r\n\r\n`);
    for (const block of headerBlocks(MAX_PAYLOAD, "Nats-Trace-Dest: t\r\n")) {
      await wire.flush(withHeaders("HMSG a", block));
    }
  },
  "routes: deep interest, many queue names and many headers": async (target) => {
    const wire = await route(target);
    await wire.flush(`RS+ A ${deep(0, 100_000)}\r\n`, `RMSG A ${deep(0, 100_000)} 0\r\n\r\n`);
    await (await target.nats()).flush(...times(10_000, (i) => `SUB a q${i} ${i}\r\n`));
    await wire.flush(`RMSG A a | ${"q ".repeat(500_000)}0\r\n\r\n`);
    for (const block of headerBlocks(MAX_PAYLOAD)) await wire.flush(withHeaders("HMSG A a", block));
    await wire.flush(peerInfo({ connect_urls: times(50_000, (i) => `127.0.0.1:${i}`) }));
  },
};

/** Plays one conversation on a socket, with damage in one of its layers. */
import { Buffer } from "node:buffer";
import type net from "node:net";
import { Duplex } from "node:stream";
import tls from "node:tls";
import { encodeChunks, STREAM_IDENTIFIER } from "../../src/protocol/bytes/s2_stream.ts";
import { authority, clientIdentity } from "../support/certificates.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { mutated } from "./mutations.ts";
import { type Conversation, deflated, framed, proxyHeader, upgradeRequest } from "./traffic.ts";

/** How a conversation reaches a port. */
export interface Path {
  readonly name: string;
  readonly conversation: Conversation;
  /** `after info`: the server speaks first, in plain text. */
  readonly tls?: "first" | "after info" | undefined;
  readonly acceptsProxy?: boolean;
  /** The path of the upgrade request. */
  readonly webSocket?: string;
  readonly acceptsS2?: boolean;
  /** The server has dialed, and has been sent this reply to its upgrade request. */
  readonly upgraded?: Buffer;
}

/** How long the server may take to react. This only varies what is tested: no verdict depends on it. */
const LINGER = 30;
const HANDSHAKE_TIMEOUT = 1_000;

type Layer = "proxy" | "tls" | "upgrade" | "frame" | "compression" | "protocol";

/** Resolves when the socket is closed. */
export async function play(socket: net.Socket, path: Path, random: SeededRandom): Promise<void> {
  socket.on("error", () => {}).setNoDelay(true);
  const hasFrames = path.webSocket !== undefined || path.upgraded !== undefined;
  const isCompressed = (hasFrames || path.acceptsS2 === true) && random.chance(0.7);
  const isProxied = path.acceptsProxy === true && random.chance(0.5);
  const layers: (Layer | false)[] = [
    ...["protocol", "protocol", isCompressed && "compression", isProxied && "proxy"] as const,
    ...[path.tls !== undefined && "tls", hasFrames && "upgrade", hasFrames && "frame"] as const,
  ];
  const damaged = random.pick(layers.filter((layer) => layer !== false));
  let pieces = path.conversation(random);
  // A third of the damage precedes the login.
  const place = random.chance(0.3) ? 0 : random.below(pieces.length);
  const pass = (layer: Layer, bytes: Buffer, i = place) =>
    layer === damaged && i === place ? mutated(bytes, random) : bytes;
  pieces = pieces.map((piece, i) => pass("protocol", piece, i));
  if (isCompressed) pieces = pieces.map(hasFrames ? deflated : s2Chunks).map((each, i) => pass("compression", each, i));
  if (hasFrames) pieces = pieces.map((each, i) => pass("frame", framed(each, isCompressed, !path.upgraded, random), i));
  else if (isCompressed) pieces.unshift(Buffer.from('INFO {"server_id":"LEAF","compression":"s2_fast"}\r\n'));
  if (hasFrames) pieces.unshift(pass("upgrade", path.upgraded ?? upgradeRequest(path.webSocket ?? "/", isCompressed)));

  if (isProxied) socket.write(pass("proxy", proxyHeader(random)));
  if (path.tls === "after info") await reaction(socket, "data", HANDSHAKE_TIMEOUT);
  const stream = path.tls === undefined
    ? socket.resume()
    : await secured(socket, damaged === "tls" ? random.fork() : undefined);
  const pauses = random.pick([0, 0.2, 0.5]);
  for (const piece of pieces) {
    if (socket.destroyed || stream.destroyed) break;
    stream.write(piece);
    if (random.chance(pauses)) await reaction(stream, "data", LINGER / 10);
  }
  if (random.chance(0.8)) await reaction(socket, "close", LINGER);
  if (random.chance(0.3)) await reaction(socket.end(), "close", LINGER);
  stream.destroy();
  socket.destroy();
}

function s2Chunks(piece: Buffer, i: number): Buffer {
  return Buffer.concat([...i === 0 ? [STREAM_IDENTIFIER] : [], encodeChunks(piece, true)]);
}

/** With `random`, one of the first writes of records is damaged. */
async function secured(socket: net.Socket, random: SeededRandom | undefined): Promise<Duplex> {
  let untilDamage = random?.below(5) ?? -1;
  const records = new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      socket.write(random !== undefined && untilDamage-- === 0 ? mutated(chunk, random) : chunk);
      done();
    },
  }).on("error", () => {});
  socket.on("data", (chunk) => records.push(chunk)).on("close", () => records.destroy());
  const identity = { ca: authority, cert: clientIdentity.certificate, key: clientIdentity.key };
  const stream = tls.connect({ socket: records, servername: "localhost", ...identity }).on("error", () => {});
  await reaction(stream, "secureConnect", HANDSHAKE_TIMEOUT);
  return stream.resume();
}

function reaction(stream: Duplex, event: string, timeout: number): Promise<void> {
  if (stream.destroyed) return Promise.resolve();
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      stream.off(event, end).off("close", end);
      resolve();
    };
    const timer = setTimeout(end, timeout);
    stream.on(event, end).on("close", end);
  });
}

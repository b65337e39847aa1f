import assert from "node:assert/strict";
import { type Connection, type Listener, NetworkFailed, type WebSocketOptions } from "../../ports/network.ts";
import { authority, serverIdentity } from "../../../tests/support/certificates.ts";
import { readSize } from "./byte_stream.ts";
import { systemNetwork } from "./network.ts";

const network = systemNetwork();
const LONG_TIMEOUT = 60_000;
const usual = {
  allowsCompression: () => false,
  maxMessageOf: () => 1_000_000,
  timeout: LONG_TIMEOUT,
  refusalOf: () => undefined,
};

/** Accepts one client. `outcome` is its connection, or the handshake's error. */
async function listening(
  options: Partial<WebSocketOptions>,
  test: (port: number, outcome: Promise<Connection | NetworkFailed>, listener: Listener) => Promise<void>,
  encrypted = false,
): Promise<void> {
  const handshake = await network.webSockets!();
  const listener = await network.listen({ host: "127.0.0.1", port: 0, forWebSocket: !encrypted });
  const take = async () => {
    const plain = (await listener.accept())!;
    const connection = encrypted ? await network.secureServer(plain, serverIdentity) : plain;
    return await handshake(connection, { ...usual, ...options });
  };
  const outcome = take().catch((error: NetworkFailed) => error);
  try {
    await test(listener.address.port, outcome, listener);
  } finally {
    const connection = await outcome;
    if (!(connection instanceof NetworkFailed)) await connection.close();
    listener.close();
  }
}

async function readAll(connection: Connection, count: number): Promise<Uint8Array> {
  const bytes = new Uint8Array(count);
  for (let filled = 0; filled < count;) filled += await connection.read(bytes.subarray(filled));
  return bytes;
}

const opened = (client: WebSocket) => new Promise((resolve) => client.onopen = resolve);
const closed = (client: WebSocket) => new Promise<CloseEvent>((resolve) => client.onclose = resolve);
const data = Uint8Array.from({ length: 300_000 }, (_, i) => i % 251);

for (const compression of [false, true]) {
  Deno.test(`WebSocket: bytes pass both ways, ${compression ? "compressed" : "as they are"}, and the end is said`, () =>
    listening({ allowsCompression: () => compression }, async (port, outcome) => {
      const client = new WebSocket(`ws://127.0.0.1:${port}/`);
      client.binaryType = "arraybuffer";
      await opened(client);
      assert.equal(client.extensions.includes("permessage-deflate"), compression && client.extensions !== "");
      const connection = await outcome as Connection;
      assert.deepEqual([connection.isWebSocket, connection.remote.host], [true, "127.0.0.1"]);
      client.send(data);
      assert.deepEqual(await readAll(connection, data.length), data);
      const response = new Promise<MessageEvent>((resolve) => client.onmessage = resolve);
      await connection.write(data);
      assert.deepEqual(new Uint8Array((await response).data), data);
      const end = closed(client);
      await connection.close();
      assert.equal((await end).code, 1000);
    }));
}

Deno.test("WebSocket: a message that is too large ends the connection", () =>
  listening({ maxMessageOf: () => 1_000 }, async (port, outcome) => {
    const client = new WebSocket(`ws://127.0.0.1:${port}/`);
    await opened(client);
    const connection = await outcome as Connection;
    const end = closed(client);
    client.send(new Uint8Array(1_001));
    await assert.rejects(connection.read(new Uint8Array(10)), NetworkFailed);
    assert.equal((await end).code, 1009);
  }));

Deno.test("WebSocket: the request tells whether it came over TLS", async () => {
  const asked: unknown[] = [];
  const refusalOf = (request: unknown) => void asked.push(request);
  await listening({ refusalOf }, async (port, outcome) => {
    const plain = await network.dial({ host: "127.0.0.1", port }, { timeout: LONG_TIMEOUT });
    const client = await network.secureClient(plain, { authorities: authority, serverName: "localhost" });
    await client.write(request({ Host: "a.test", Origin: "https://b.test", Cookie: "a=b; c=d" }));
    const response = new TextDecoder().decode(await readAll(client, 12));
    assert.equal(response, "HTTP/1.1 101");
    assert.ok(await outcome);
    assert.deepEqual(asked, [{
      path: "/",
      host: "a.test",
      origin: "https://b.test",
      cookies: "a=b; c=d",
      isEncrypted: true,
    }]);
    client.close();
  }, true);
});

const upgrade = {
  Host: "a.test",
  Upgrade: "websocket",
  Connection: "Upgrade",
  "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==",
  "Sec-WebSocket-Version": "13",
};

function request(fields: Record<string, string>): Uint8Array {
  const lines = Object.entries({ ...upgrade, ...fields }).filter(([, value]) => value !== "");
  return new TextEncoder().encode(`GET / HTTP/1.1\r\n${lines.map((line) => `${line.join(": ")}\r\n`).join("")}\r\n`);
}

const refusals: readonly [what: string, sent: Uint8Array, response: string, reason: RegExp][] = [
  ["a page from elsewhere", request({}), "HTTP/1.1 403", /^websocket handshake error: not from here$/],
  ["a plain request", request({ Upgrade: "", Connection: "" }), "HTTP/1.1 400", /no request for a WebSocket/],
  ["a bad key", request({ Host: "good.test", "Sec-WebSocket-Key": "x" }), "HTTP/1.1 400", /Sec-WebSocket-Key/],
  ["what is no HTTP", new TextEncoder().encode("CONNECT {}\r\nPING\r\n\r\n"), "HTTP/1.1 400", /handshake error: ./],
  ["a head that is too long", request({ Cookie: "x".repeat(70_000) }), "HTTP/1.1 400", /longer than 65536 bytes/],
  ["a malformed field", request({ "Bad Name": "x" }), "HTTP/1.1 400", /not an HTTP GET request/],
];

for (const [what, sent, response, reason] of refusals) {
  Deno.test(`WebSocket: ${what} is refused by an HTTP status, and the log told why`, () =>
    listening({ refusalOf: ({ host }) => host === "a.test" ? "not from here" : undefined }, async (port, outcome) => {
      const client = await network.dial({ host: "127.0.0.1", port }, { timeout: LONG_TIMEOUT });
      await client.write(sent);
      assert.equal(new TextDecoder().decode(await readAll(client, 12)), response);
      assert.match((await outcome as NetworkFailed).message, reason);
      client.close();
    }));
}

Deno.test("WebSocket: a handshake times out", () =>
  listening({ timeout: 50 }, async (port, outcome) => {
    const client = await network.dial({ host: "127.0.0.1", port }, { timeout: LONG_TIMEOUT });
    assert.match((await outcome as NetworkFailed).message, /websocket handshake error/);
    assert.equal(await client.read(new Uint8Array(1)), 0);
    client.close();
  }));

const asClient = { host: "a.test", path: "/x/leafnode", compression: false, maxMessage: 1_000_000 };

async function dialWebSocket(port: number, options: Partial<typeof asClient> = {}): Promise<Connection> {
  const plain = await network.dial({ host: "127.0.0.1", port }, { timeout: LONG_TIMEOUT });
  return await network.webSocketClient!(plain, { ...asClient, ...options });
}

for (const [offered, allowed] of [[false, true], [true, false], [true, true]] as const) {
  Deno.test(`WebSocket client: bytes pass both ways, compression offered ${offered} and allowed ${allowed}`, () =>
    listening({ allowsCompression: () => allowed }, async (port, outcome) => {
      const client = await dialWebSocket(port, { compression: offered });
      const server = await outcome as Connection;
      assert.deepEqual([client.isDeflated, server.isDeflated], [offered && allowed, offered && allowed]);
      const sent = data.slice();
      for (const [from, to] of [[client, server], [server, client]] as const) {
        const [, received] = await Promise.all([from.write(sent), readAll(to, data.length)]);
        assert.deepEqual([received, sent], [data, data]);
        assert.equal(to.receivedBytes! < data.length, offered && allowed);
      }
      void server.close();
      assert.equal(await client.read(new Uint8Array(1)), 0);
      await client.close();
    }));
}

Deno.test("WebSocket client: a refusal and an oversized message are errors", async () => {
  await listening({ refusalOf: () => "no" }, async (port) => {
    await assert.rejects(dialWebSocket(port), /the server replied "HTTP\/1.1 403 Forbidden"/);
  });
  await listening({}, async (port, outcome) => {
    const client = await dialWebSocket(port, { maxMessage: 1_000 });
    await (await outcome as Connection).write(new Uint8Array(1_001));
    await assert.rejects(client.read(new Uint8Array(1)), NetworkFailed);
    await client.close();
  });
});

for (const isCompressed of [false, true]) {
  Deno.test(`WebSocket: a small incomplete frame is ${isCompressed ? "reserved if compressed" : "counted"}`, () =>
    listening({ allowsCompression: () => isCompressed }, async (port, outcome) => {
      const client = await network.dial({ host: "127.0.0.1", port }, { timeout: LONG_TIMEOUT });
      await client.write(request({ Host: "a.test", "Sec-WebSocket-Extensions": "permessage-deflate" }));
      const connection = await outcome as Connection;
      const reserved = new Promise((resolve) => connection.limitInput?.((bytes) => void resolve(bytes)));
      const read = connection.read(new Uint8Array(100)).catch(() => 0);
      // The head announces 4,096 bytes.
      await client.write(
        Uint8Array.of(isCompressed ? 0xc2 : 0x82, 0xfe, 16, 0, 0, 0, 0, 0, ...data.subarray(0, 1_000)),
      );
      if (isCompressed) assert.equal(await reserved, 4_096);
      else assert.deepEqual([await read, connection.bufferBytes], [100, 900]);
      await client.close();
    }));
}

Deno.test("WebSocket: input stays in the socket while the reader does not ask for it", async () => {
  // A masked binary frame with 122 bytes of payload.
  const frame = Uint8Array.of(0x82, 0x80 | 122, ...new Uint8Array(126));
  let reads = 0, isOpen = false;
  const login = Promise.withResolvers<void>();
  const read = async (into: Uint8Array) => {
    if (!isOpen) {
      isOpen = true;
      into.set(request({}));
      return request({}).length;
    }
    await login.promise;
    reads++;
    for (let at = 0; at < 2_048; at += frame.length) into.set(frame, at);
    return 2_048;
  };
  const plain = { read, write: async () => {}, close() {} } as unknown as Connection;
  const connection = await (await network.webSockets!())(plain, usual);
  connection.limitInput?.(() => undefined);
  login.resolve();
  for (const chunks of [3, 6]) {
    await readAll(connection, 3 * 16 * 122);
    for (let before = -1; before !== reads; await new Promise(setImmediate)) before = reads;
    assert.ok(reads <= chunks + 2, `${reads} reads`);
  }
  await connection.close();
});

Deno.test("WebSocket: reads shrink with the number of connections on a small host", () => {
  assert.deepEqual([1, 64, 1_000].map((streams) => readSize(2 ** 26, streams)), [32_768, 8_192, 2_048]);
  assert.equal(readSize(0, 1_000), 32_768);
});

/** Both record layers, with the ciphertext cut at random places. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import tls from "node:tls";
import fc from "fast-check";
import { serverIdentity } from "../../../tests/support/certificates.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { afterDeferredWork } from "./record_layer.ts";
import { LARGE_PARTS_MAX } from "./large_parts.ts";
import { TlsConnection } from "./tls_connection.ts";

const ignore = !isCurrentRuntime;

/** One end of a connection in memory. A read returns at most `most` bytes. */
class End {
  local = { host: "127.0.0.1", port: 1 };
  remote = this.local;
  peer: End = this;
  most = Infinity;
  corrupts = false;
  #input: Uint8Array[] = [];
  #isClosed = false;
  #wake = () => {};

  async read(into: Uint8Array) {
    while (this.#input.length === 0) {
      if (this.#isClosed || this.peer.#isClosed) return 0;
      await new Promise<void>((resolve) => this.#wake = resolve);
    }
    const part = this.#input[0]!.subarray(0, Math.min(into.length, this.most));
    into.set(part);
    this.#input[0] = this.#input[0]!.subarray(part.length);
    if (this.#input[0]!.length === 0) this.#input.shift();
    return part.length;
  }

  async write(bytes: Uint8Array) {
    const copy = Uint8Array.from(bytes);
    if (this.corrupts) copy[copy.length - 1]! ^= 1;
    this.peer.#input.push(copy);
    this.peer.#wake();
  }

  close() {
    this.#isClosed = true;
    this.#wake();
    this.peer.#wake();
  }
}

/** The client writes `early` as soon as it can, so that it arrives with the end of the handshake. */
async function pair(isDirect: boolean, { early = "", maxVersion = "TLSv1.3" as tls.SecureVersion } = {}) {
  const ends = [new End(), new End()] as const;
  [ends[0].peer, ends[1].peer] = [ends[1], ends[0]];
  const [server, client] = [new TlsConnection(ends[0]), new TlsConnection(ends[1])];
  const acceptor = tls.createServer({ cert: serverIdentity.certificate, key: serverIdentity.key });
  const accepted = new Promise<tls.TLSSocket>((resolve) => acceptor.once("secureConnection", resolve));
  acceptor.emit("connection", server.encrypted);
  const socket = tls.connect({ socket: client.encrypted, rejectUnauthorized: false, maxVersion });
  if (early !== "") socket.write(early);
  const connected = new Promise<tls.TLSSocket>((resolve) => socket.once("secureConnect", () => resolve(socket)));
  await Promise.all([server.handshake(accepted, isDirect), client.handshake(connected, isDirect)]);
  const close = async () => void await Promise.all([server.close(), client.close()]);
  return { server, client, ends, socket, [Symbol.asyncDispose]: close };
}

Deno.test("of many connections that write at once, only a few hold more than a record", { ignore }, async () => {
  const payload = new Uint8Array(100_000).map((_, i) => i % 251);
  // The second round shows that the first has returned its large parts.
  for (let round = 0; round < 2; round++) {
    const pairs = await Promise.all(Array.from({ length: LARGE_PARTS_MAX + 2 }, () => pair(true)));
    const large = new Set<End>();
    for (const { ends: [end] } of pairs) {
      const write = end.write.bind(end);
      end.write = (bytes) => (bytes.length > 20_000 && large.add(end), write(bytes));
    }
    await Promise.all(pairs.map(({ server }) => server.write(payload).then(() => server.close())));
    assert.equal(large.size, LARGE_PARTS_MAX);
    for (const { client } of pairs) {
      assert.ok((await readAll(client, 65_536)).equals(payload));
      await client.close();
    }
  }
});

async function readAll(connection: TlsConnection, size: number) {
  const parts = [];
  for (;;) {
    const buffer = new Uint8Array(size);
    const count = await connection.read(buffer);
    if (count === 0) return Buffer.concat(parts);
    parts.push(buffer.slice(0, count));
  }
}

Deno.test("this runtime's records bypass the socket's stream", { ignore }, async () => {
  await using sides = await pair(true);
  sides.socket.write = () => assert.fail("the runtime has other private methods: adapt record_layer.ts");
  await sides.client.write(new Uint8Array(3));
  assert.equal(await sides.server.read(new Uint8Array(9)), 3);
});

Deno.test("the bytes of an incomplete record count as received", { ignore }, async () => {
  await using sides = await pair(true);
  const before = sides.server.receivedBytes;
  await sides.ends[0].peer.write(Uint8Array.of(23, 3, 3, 0x10, 0, 1, 2, 3));
  sides.ends[0].peer.close();
  assert.equal(await sides.server.read(new Uint8Array(100)), 0);
  assert.equal(sides.server.receivedBytes - before, 8);
});

for (const isDirect of [true, false]) {
  const way = isDirect ? "direct records" : "records through streams";

  Deno.test(`${way}: all bytes arrive in order, and then the end`, { ignore }, () => {
    const sizes = fc.array(fc.constantFrom(0, 1, 100, 16_383, 16_384, 16_385, 49_153, 65_536, 300_000), {
      maxLength: 4,
    });
    const buffer = fc.constantFrom(300, 4_096, 65_536, 400_000);
    const version = fc.constantFrom<tls.SecureVersion>("TLSv1.2", "TLSv1.3");
    const property = fc.asyncProperty(sizes, buffer, buffer, version, async (sizes, most, size, maxVersion) => {
      await using sides = await pair(isDirect, { early: "early", maxVersion });
      sides.ends[0].most = most;
      const writes = sizes.map((length, n) => Uint8Array.from({ length }, (_, i) => (i + n) % 251));
      for (const bytes of writes) await sides.client.write(bytes);
      await sides.client.close();
      assert.ok((await readAll(sides.server, size)).equals(Buffer.concat([Buffer.from("early"), ...writes])));
    });
    return fc.assert(property, { seed: 84, numRuns: isDirect ? 30 : 6 });
  });

  Deno.test(`${way}: a changed record fails the read`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    sides.ends[1].corrupts = true;
    await sides.client.write(new Uint8Array(100));
    await assert.rejects(sides.server.read(new Uint8Array(200)), { name: "NetworkFailed" });
    await assert.rejects(sides.server.write(new Uint8Array(1)), { name: "NetworkFailed" });
  });

  Deno.test(`${way}: close_notify ends the reads although the connection stays open`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    sides.ends[1].close = () => {};
    await sides.client.write(new Uint8Array(5));
    await sides.client.close();
    assert.equal((await readAll(sides.server, 100)).length, 5);
  });

  Deno.test(`${way}: a failed write fails all later ones, and leaves the input readable`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    await sides.client.write(new Uint8Array(5));
    let writes = 0;
    sides.ends[0].write = () => (writes++, Promise.reject(new Error("gone")));
    for (const size of [600_000, 1]) {
      await assert.rejects(sides.server.write(new Uint8Array(size)), { message: "cannot write: gone" });
      if (isDirect) assert.equal(writes, 1);
    }
    assert.equal(await sides.server.read(new Uint8Array(100)), 5);
  });

  Deno.test(`${way}: a write waits for its ciphertext, and reports the failure of that`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    const [sent, write] = [Promise.withResolvers<void>(), sides.ends[0].write];
    sides.ends[0].write = () => sent.promise;
    const results = [1, 2].map((size) => sides.server.write(new Uint8Array(size)).catch(String));
    await afterDeferredWork();
    sent.reject(new Error("gone"));
    assert.deepEqual(await Promise.all(results), Array(2).fill("NetworkFailed: cannot write: gone"));
    sides.ends[0].write = write;
  });

  Deno.test(`${way}: a reader's buffer is left alone after its read`, { ignore }, async () => {
    for (const size of [100, 2]) {
      await using sides = await pair(isDirect);
      const buffer = new Uint8Array(size);
      await sides.client.write(Uint8Array.of(1, 1, 1));
      for (let count = 0; count < 3;) count += await sides.server.read(buffer);
      const before = buffer.slice();
      sides.ends[1].write = async (bytes) => void sides.server.encrypted.push(bytes.slice());
      await sides.client.write(Uint8Array.of(2));
      await afterDeferredWork();
      assert.deepEqual(buffer, before);
      assert.deepEqual([await sides.server.read(buffer), buffer[0]], [1, 2]);
    }
  });

  Deno.test(`${way}: a close discards the unread input, and closes the connection`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    await sides.client.write(new Uint8Array(1_000));
    assert.equal(await sides.server.read(new Uint8Array(10)), 10);
    let closes = 0;
    sides.ends[0].close = () => void closes++;
    await Promise.all([sides.server.close(), sides.server.close()]);
    assert.deepEqual([await sides.server.read(new Uint8Array(10)), closes], [0, 1]);
    assert.ok(sides.server.encrypted.destroyed);
    assert.equal(await sides.client.read(new Uint8Array(100)), 0);
  });

  Deno.test(`${way}: a peer that has stopped sending still reads`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    sides.socket.end();
    assert.equal(await sides.server.read(new Uint8Array(100)), 0);
    await sides.server.write(new Uint8Array(5));
    assert.equal(await sides.client.read(new Uint8Array(100)), 5);
  });

  Deno.test(`${way}: after a close, a pending read returns 0 and a write fails`, { ignore }, async () => {
    await using sides = await pair(isDirect);
    const reading = sides.server.read(new Uint8Array(1));
    await sides.server.close();
    assert.equal(await reading, 0);
    await assert.rejects(sides.server.write(new Uint8Array(1)), { code: "ECLOSED" });
  });
}

Deno.test("a session takes at most 64 KiB at once, because it keeps a buffer of that size", { ignore }, async () => {
  await using sides = await pair(true);
  await sides.client.write(new Uint8Array(200_000));
  assert.ok(await sides.server.read(new Uint8Array(200_000)) <= 65_536);
});

Deno.test("ciphertext is written one part at a time", { ignore }, async () => {
  await using sides = await pair(true);
  const open: (() => void)[] = [];
  const write = sides.ends[0].write;
  sides.ends[0].write = () => new Promise((resolve) => open.push(resolve));
  const writes = [1, 2].map((size) => sides.server.write(new Uint8Array(size)));
  for (let left = 3; left > 0; left--) {
    await afterDeferredWork();
    if (left === 2) writes.push(sides.server.write(new Uint8Array(3)));
    assert.equal(open.length, 1);
    open.pop()!();
  }
  await Promise.all(writes);
  sides.ends[0].write = write;
});

Deno.test("a record is read in large parts once it has filled the reader's small buffer", { ignore }, async () => {
  for (const [size, expected] of [[10, [10, 16_384, 16_384]], [101, [101, 101, 101, 101]]] as const) {
    await using sides = await pair(true);
    const [raw, sizes] = [sides.ends[0], [] as number[]];
    const read = raw.read.bind(raw);
    raw.read = (into) => (sizes.push(into.length), read(into));
    raw.most = size === 10 ? 200 : 100;
    await sides.client.write(new Uint8Array(300));
    assert.equal(await sides.server.read(new Uint8Array(size)), size);
    assert.deepEqual(sizes, expected);
  }
});

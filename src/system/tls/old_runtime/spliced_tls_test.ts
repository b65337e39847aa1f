import assert from "node:assert/strict";
import { eventually, TEST_TIMEOUT } from "../../../../tests/support/deadline.ts";
import tls from "node:tls";
import { authority, serverIdentity } from "../../../../tests/support/certificates.ts";
import { timersLeftBy } from "../../../../tests/support/timers_left.ts";
import { scriptedConnection } from "../../../../tests/support/virtual/scripted_connection.ts";
import type { Connection } from "../../../ports/network.ts";
import { isCurrentRuntime } from "../../runtime_version.ts";
import { LARGE_PARTS_MAX, returnLargePart, takeLargePart } from "../large_parts.ts";
import { openTlsPair } from "./tls_pair.ts";
import { secureBySplicing } from "./spliced_tls.ts";
import { secureNatively } from "./native_tls.ts";
import { systemNetwork } from "../../network/network.ts";

const network = systemNetwork();

/** Returns both ends of a TLS connection. `plain` is the connection under the client's end. */
async function secured(
  run: (ends: { server: Connection; client: Connection; plain: Connection }) => Promise<void>,
  wrap = (accepted: Connection) => accepted,
): Promise<void> {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const [accepted, plain] = await Promise.all([
    listener.accept(),
    network.dial(listener.address, { timeout: TEST_TIMEOUT }),
  ]);
  const [server, client] = await Promise.all([
    secureBySplicing(wrap(accepted!), { ...serverIdentity, timeout: TEST_TIMEOUT }),
    secureNatively(plain, { authorities: authority, serverName: "localhost", timeout: TEST_TIMEOUT }),
  ]);
  try {
    await run({ server, client, plain });
  } finally {
    client.close();
    await server.close();
    listener.close();
  }
}

Deno.test("spliced TLS: what was written before the end arrives, then the end", () =>
  secured(async ({ server, client }) => {
    const sent = new Uint8Array(700_000).fill(5);
    const writing = server.write(sent).then(() => server.close());
    const buffer = new Uint8Array(65_536);
    let received = 0;
    for (let count = await client.read(buffer); count > 0; count = await client.read(buffer)) received += count;
    assert.equal(received, sent.length);
    await writing;
  }));

Deno.test("spliced TLS: a client that closes its side is read to the end", () =>
  secured(async ({ server, client }) => {
    await client.write(new TextEncoder().encode("last words"));
    client.close();
    const buffer = new Uint8Array(100);
    assert.equal(new TextDecoder().decode(buffer.subarray(0, await server.read(buffer))), "last words");
    assert.equal(await server.read(buffer), 0);
    assert.equal(await server.read(buffer), 0);
  }));

Deno.test("spliced TLS: after a local close, a pending read returns 0 and a write fails", () =>
  secured(async ({ server, client }) => {
    const reading = server.read(new Uint8Array(1));
    await server.close();
    assert.equal(await reading, 0);
    await assert.rejects(server.write(new Uint8Array(1)), { name: "NetworkFailed" });
    assert.equal(await client.read(new Uint8Array(1)), 0);
  }));

Deno.test("spliced TLS: a client that does not read cannot keep a closed connection open", () =>
  secured(async ({ server, client }) => {
    const chunk = new Uint8Array(65_536);
    let full = false;
    while (!full) {
      // Nobody reads: some write never ends.
      const late = new Promise<boolean>((resolve) => setTimeout(() => resolve(true), 200));
      full = await Promise.race([server.write(chunk).then(() => false, () => true), late]);
    }
    await server.close();
    const rest = new Uint8Array(1_000_000);
    // The stream was cut off, so it ends without close_notify, or with a reset.
    while (await client.read(rest).catch(() => 0) > 0);
  }));

Deno.test("spliced TLS: version and suite are those that the client sees", { ignore: !isCurrentRuntime }, async () => {
  for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
    const listener = await network.listen({ host: "127.0.0.1", port: 0 });
    const client = tls.connect({
      port: listener.address.port,
      host: "127.0.0.1",
      ca: authority,
      minVersion: version,
      maxVersion: version,
    });
    const ready = new Promise<void>((resolve, reject) => client.once("secureConnect", resolve).once("error", reject));
    const server = await secureBySplicing((await listener.accept())!, { ...serverIdentity, timeout: TEST_TIMEOUT });
    await ready;
    const { standardName } = client.getCipher() as { standardName: string };
    assert.deepEqual({ ...server.tls }, { version, cipher: standardName });
    const closed = new Promise((resolve) => client.once("close", resolve));
    await server.close();
    client.destroy();
    await closed;
    listener.close();
  }
});

Deno.test("openTlsPair() refuses other connections, and listens only briefly", async () => {
  const listenTls = Deno.listenTls;
  let port = 0;
  let outsider: Promise<Deno.TcpConn> | undefined;
  Deno.listenTls = (options) => {
    const listener = listenTls(options);
    port = listener.addr.port;
    // This connection is first in the accept queue.
    outsider = Deno.connect({ hostname: "127.0.0.1", port });
    return listener;
  };
  try {
    const pair = await openTlsPair(serverIdentity.certificate, serverIdentity.key);
    const { local } = pair.encrypted;
    assert.deepEqual({ ...pair.plain.remoteAddr }, { transport: "tcp", hostname: local.host, port: local.port });
    await assert.rejects(Deno.connect({ hostname: "127.0.0.1", port }), Deno.errors.ConnectionRefused);
    (await outsider!).close();
    pair.encrypted.close();
    pair.plain.close();
  } finally {
    Deno.listenTls = listenTls;
  }
});

Deno.test("a certificate that cannot be used fails the handshake", async () => {
  await assert.rejects(openTlsPair("no certificate", "no key"));
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const [server, client] = await Promise.all([
    listener.accept(),
    network.dial(listener.address, { timeout: TEST_TIMEOUT }),
  ]);
  await assert.rejects(secureBySplicing(server!, { certificate: "no", key: "no", timeout: TEST_TIMEOUT }), {
    name: "NetworkFailed",
  });
  assert.equal(await client.read(new Uint8Array(1)).catch(() => 0), 0);
  client.close();
  listener.close();
});

Deno.test("spliced TLS: the addresses are those of the connection, not of the pair", () =>
  secured(async ({ server, plain }) => assert.deepEqual([server.local, server.remote], [plain.remote, plain.local])));

Deno.test("spliced TLS: a refusal closes the connection", async () => {
  for (const verify of [true, false]) {
    const raw = scriptedConnection(new TextEncoder().encode("CONNECT {}\r\n"));
    const options = { ...serverIdentity, verify, timeout: TEST_TIMEOUT };
    await assert.rejects(secureBySplicing(raw, options), verify ? /client certificates/ : /TLS handshake error/);
    assert.ok(raw.isClosed);
    if (verify) assert.deepEqual(raw.written, []);
  }
});

Deno.test("spliced TLS: the buffer doubles while reads fill it, and shrinks after nine small reads", () => {
  const counts: number[] = [];
  const sizes: number[] = [];
  const small = (reads: number) => Array<number>(reads).fill(1023);
  /** Each read returns the next of `counts` bytes. */
  const metered = (raw: Connection): Connection => {
    const read = raw.read.bind(raw);
    return Object.assign(raw, {
      async read(into: Uint8Array) {
        if (await read(into.subarray(0, 1)) === 0) return 0;
        if (counts.length > 0) sizes.push(into.length);
        const count = Math.min(counts.shift() ?? 1, into.length);
        for (let at = 1; at < count;) at += await read(into.subarray(at, count));
        return count;
      },
    });
  };
  return secured(async ({ server, client }) => {
    counts.push(1024, ...small(8), 1024, ...small(9), ...Array<number>(10).fill(Infinity));
    const writing = client.write(new Uint8Array(850_000)).catch(() => {});
    for (const buffer = new Uint8Array(65_536); counts.length > 0;) await server.read(buffer);
    const growing = [1, 2, 4, 8, 16, 32, 64, 128, 256, 256];
    assert.deepEqual(sizes.map((size) => size / 1024), [1, ...Array(18).fill(2), ...growing]);
    await Promise.all([server.close(), writing]);
  }, metered);
});

Deno.test("spliced TLS: both sockets of the pair are closed after a refusal and after a close", async () => {
  const { listenTls, connect } = Deno;
  const open = new Set<Deno.Conn>();
  const watched = <T extends Deno.Conn>(socket: T): T => {
    const close = socket.close.bind(socket);
    open.add(socket);
    return Object.assign(socket, { close: () => (open.delete(socket), close()) });
  };
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const [accepted, plain] = await Promise.all([
    listener.accept(),
    network.dial(listener.address, { timeout: TEST_TIMEOUT }),
  ]);
  listener.close();
  Deno.connect = ((options: Deno.ConnectOptions) => connect(options).then(watched)) as typeof connect;
  Deno.listenTls = (options) => {
    const listener = listenTls(options);
    const accept = listener.accept.bind(listener);
    return Object.assign(listener, { accept: () => accept().then(watched) });
  };
  try {
    const options = { ...serverIdentity, timeout: TEST_TIMEOUT };
    await assert.rejects(secureBySplicing(scriptedConnection([1, 2, 3, 4, 5, 6]), options));
    assert.equal(open.size, 0);
    const [server, client] = await Promise.all([
      secureBySplicing(accepted!, options),
      secureNatively(plain, { authorities: authority, serverName: "localhost", timeout: TEST_TIMEOUT }),
    ]);
    assert.equal(open.size, 2);
    await server.close();
    assert.equal(open.size, 0);
    client.close();
  } finally {
    Object.assign(Deno, { listenTls, connect });
  }
});

Deno.test("spliced TLS: input that ends without close_notify ends the reads, and the output if it must", async () => {
  const { connect } = Deno;
  for (const canHalfClose of [true, false]) {
    const inputEnd = Promise.withResolvers<number>();
    const ending = (raw: Connection) => {
      const read = raw.read.bind(raw);
      return Object.assign(raw, { read: (into: Uint8Array) => Promise.race([read(into), inputEnd.promise]) });
    };
    const closeWrite = () => Promise.reject(new Error("not connected"));
    Deno.connect = (async (options: Deno.ConnectOptions) =>
      Object.assign(await connect(options), canHalfClose ? {} : { closeWrite })) as unknown as typeof connect;
    await secured(async ({ server, client }) => {
      inputEnd.resolve(0);
      assert.equal(
        await server.read(new Uint8Array(1)).catch(() =>
          0
        ),
        0,
      );
      await server.write(new Uint8Array(3)).catch(() => {});
      assert.equal(await client.read(new Uint8Array(9)).catch(() => 0), canHalfClose ? 3 : 0);
    }, ending).finally(() => Deno.connect = connect);
  }
});

Deno.test("spliced TLS: input is still read after the output has failed", () => {
  let isGone = false;
  const failing = (raw: Connection) => {
    const write = raw.write.bind(raw);
    return Object.assign(raw, { write: (bytes: Uint8Array) => isGone ? Promise.reject(new Error()) : write(bytes) });
  };
  return secured(async ({ server, client }) => {
    isGone = true;
    for (const size of [1, 2, 3]) {
      await server.write(new Uint8Array(1));
      await client.write(new Uint8Array(size));
      assert.equal(await server.read(new Uint8Array(9)), size);
    }
  }, failing);
});

Deno.test("spliced TLS: a close leaves no timer", () =>
  secured(async ({ server }) => assert.deepEqual(await timersLeftBy(() => server.close()), [])));

Deno.test("spliced TLS: a pair that opens after the time limit is closed", async () => {
  const { connect } = Deno;
  const [late, closed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  Deno.connect = (async (options: Deno.ConnectOptions) => {
    const socket = await late.promise.then(() => connect(options));
    const close = socket.close.bind(socket);
    return Object.assign(socket, { close: () => (close(), closed.resolve()) });
  }) as unknown as typeof connect;
  const raw = scriptedConnection();
  await assert.rejects(secureBySplicing(raw, { ...serverIdentity, timeout: 1 }), /cannot connect to this process/)
    .finally(() => Deno.connect = connect);
  assert.ok(raw.isClosed);
  late.resolve();
  await closed.promise;
});

/** Takes all large parts that are free, and returns a function that gives them back. */
function takeLargeParts(): (() => void) & { count: number } {
  let count = 0;
  while (count <= LARGE_PARTS_MAX && takeLargePart()) count++;
  return Object.assign(() => Array.from({ length: count }, returnLargePart), { count });
}

function freeLargeParts(): number {
  const giveBack = takeLargeParts();
  giveBack();
  return giveBack.count;
}

async function transfer(from: Connection, to: Connection, size: number): Promise<void> {
  const writing = from.write(new Uint8Array(size));
  const buffer = new Uint8Array(65_536);
  for (let received = 0; received < size;) received += await to.read(buffer) || assert.fail("closed");
  await writing;
}

function untilFree(count: number): Promise<true> {
  return eventually(() => freeLargeParts() === count || undefined, `${count} free large parts`);
}

Deno.test("spliced TLS: without a free large part, a record at a time is passed on", async () => {
  await untilFree(LARGE_PARTS_MAX);
  const giveBack = takeLargeParts();
  let largest = 0;
  const watched = (accepted: Connection): Connection => {
    const write = accepted.write.bind(accepted);
    return Object.assign(accepted, {
      write: (bytes: Uint8Array) => (largest = Math.max(largest, bytes.length), write(bytes)),
    });
  };
  await secured(({ server, client }) => transfer(server, client, 2_000_000), watched).finally(giveBack);
  assert.equal(largest, 16_384);
});

Deno.test("spliced TLS: a large part is returned after small writes, and at the end", async () => {
  await untilFree(LARGE_PARTS_MAX);
  await secured(async ({ server, client }) => {
    for (let round = 0; round < 2; round++) {
      await transfer(server, client, 2_000_000);
      assert.equal(freeLargeParts(), LARGE_PARTS_MAX - 1);
      if (round > 0) break;
      for (let i = 0; i < 200; i++) await transfer(server, client, 1);
      assert.equal(freeLargeParts(), LARGE_PARTS_MAX);
    }
  });
  await untilFree(LARGE_PARTS_MAX);
});

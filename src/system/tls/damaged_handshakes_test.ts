/** An error that escapes as an event or an unhandled rejection fails this file. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { authority, clientIdentity, serverIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { rounds } from "../../../tests/support/series.ts";
import { type Connection, NetworkFailed, type TlsOptions } from "../../ports/network.ts";
import { isCurrentRuntime } from "../runtime_version.ts";
import { parsedCertificates } from "./certificates.ts";
import { ReplayedConnection } from "./replayed_connection.ts";
import { secureAsClient, secureAsServer } from "./tls.ts";
import { pemOf } from "./x509/pem.ts";

const ignore = !isCurrentRuntime;
const RUNS = rounds(100, 2_000);
const address = { host: "127.0.0.1", port: 1 };
const shared = { authorities: authority, verify: true, timeout: TEST_TIMEOUT };

/** One direction of a connection in memory. It ends after a damaged write, so that no side waits for missing bytes. */
class Pipe {
  #chunks: Uint8Array[] = [];
  #writes = 0;
  #isClosed = false;
  #wake = () => {};

  constructor(readonly damage?: { write: number; at: number; bits: number }) {}

  write(bytes: Uint8Array): Promise<void> {
    const copy = new Uint8Array(bytes);
    const damage = this.#writes++ === this.damage?.write ? this.damage : undefined;
    if (damage !== undefined) copy[damage.at % copy.length]! ^= damage.bits;
    if (!this.#isClosed) this.#chunks.push(copy);
    this.#isClosed ||= damage !== undefined;
    this.#wake();
    return Promise.resolve();
  }

  async read(into: Uint8Array): Promise<number> {
    while (this.#chunks.length === 0 && !this.#isClosed) await new Promise<void>((resolve) => this.#wake = resolve);
    const chunk = this.#chunks.shift() ?? new Uint8Array(0);
    into.set(chunk.subarray(0, into.length));
    if (chunk.length > into.length) this.#chunks.unshift(chunk.subarray(into.length));
    return Math.min(chunk.length, into.length);
  }

  close(): void {
    this.#isClosed = true;
    this.#wake();
  }
}

function endOf(input: Pipe, output: Pipe): Connection {
  return {
    ...{ local: address, remote: address },
    read: (into) => input.read(into),
    write: (bytes) => output.write(bytes),
    close: () => [input, output].forEach((pipe) => pipe.close()),
  };
}

/** Returns whether the peer's greeting has arrived. */
async function greeted(securing: Promise<Connection>): Promise<boolean> {
  let connection: Connection | undefined;
  try {
    connection = await securing;
    await connection.write(Uint8Array.of(7));
    const into = new Uint8Array(8);
    return await connection.read(into) === 1 && into[0] === 7;
  } catch (error) {
    assert.ok(error instanceof NetworkFailed && error.code !== "ETIMEDOUT", String(error));
    return false;
  } finally {
    await connection?.close();
  }
}

function exchange(up: Pipe, down: Pipe, server: TlsOptions = serverIdentity, client: TlsOptions = clientIdentity) {
  return Promise.all([
    greeted(secureAsServer(endOf(up, down), { ...shared, ...server })),
    greeted(secureAsClient(endOf(down, up), { ...shared, ...client })),
  ]);
}

Deno.test("a damaged record ends only its connection, on both sides", { ignore }, async () => {
  assert.deepEqual(await exchange(new Pipe(), new Pipe()), [true, true]);
  const damage = fc.record({ write: fc.nat(3), at: fc.nat(3_000), bits: fc.integer({ min: 1, max: 255 }) });
  await fc.assert(
    fc.asyncProperty(damage, fc.boolean(), fc.boolean(), async (damage, isUp, verify) => {
      const [damaged, whole] = [new Pipe(damage), new Pipe()];
      await exchange(isUp ? damaged : whole, isUp ? whole : damaged, { ...serverIdentity, verify });
    }),
    { seed: 1, numRuns: RUNS },
  );
});

Deno.test("garbage that is ready before the handshake starts ends only its connection", { ignore }, async () => {
  for (const verify of [false, true]) {
    const raw = new ReplayedConnection(endOf(new Pipe(), new Pipe()), Uint8Array.of(22, 3, 1, 0, 4, 1, 0, 0, 0));
    assert.equal(await greeted(secureAsServer(raw, { ...shared, ...serverIdentity, verify })), false);
  }
});

Deno.test("a malformed further certificate of a client is ignored", { ignore }, async () => {
  const { raw } = parsedCertificates(authority)[0]!;
  await fc.assert(
    fc.asyncProperty(fc.nat(raw.length - 1), fc.nat(255), async (at, byte) => {
      const certificate = clientIdentity.certificate + pemOf({ raw: raw.with(at, byte) });
      const outcome = await exchange(new Pipe(), new Pipe(), serverIdentity, { ...clientIdentity, certificate });
      assert.deepEqual(outcome, [true, true]);
    }),
    { seed: 1, numRuns: Math.ceil(RUNS / 4) },
  );
});

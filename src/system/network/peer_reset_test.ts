/** What a peer has sent before it resets the connection stays readable, also after writes have failed. */
import assert from "node:assert/strict";
import { authority, serverIdentity } from "../../../tests/support/certificates.ts";
import { type Connection, NetworkFailed } from "../../ports/network.ts";
import { systemNetwork } from "./network.ts";

const network = systemNetwork();
const HERE = { host: "127.0.0.1", port: 0 };
const BYTE = Uint8Array.of(1);

async function countRest(connection: Connection): Promise<number> {
  const buffer = new Uint8Array(65_536);
  for (let total = 0;;) {
    const count = await connection.read(buffer).catch(() => 0);
    if (count === 0) return total;
    total += count;
  }
}

for (const forWebSocket of [false, true]) {
  Deno.test({
    name: `a failed write keeps the input; stream socket: ${forWebSocket}`,
    ignore: Deno.build.os !== "linux",
  }, async () => {
    const listener = await network.listen({ ...HERE, forWebSocket });
    const client = await network.dial(listener.address, { timeout: 60_000 });
    const server = (await listener.accept())!;
    await client.write(new Uint8Array(10_000));
    await client.close();
    await assert.rejects(async () => {
      for (;;) await server.write(BYTE);
    }, NetworkFailed);
    assert.equal(await countRest(server), 10_000);
    await server.close();
    listener.close();
  });
}

Deno.test("TLS keeps the input after a write to the peer has failed", async () => {
  const listener = await network.listen(HERE);
  const dialed = await network.dial(listener.address, { timeout: 60_000 });
  const raw = (await listener.accept())!;
  let isBroken = false;
  const breaking: Connection = {
    ...{ local: raw.local, remote: raw.remote, read: (into) => raw.read(into), close: () => raw.close() },
    write(bytes) {
      return !isBroken ? raw.write(bytes) : Promise.reject(new NetworkFailed("EPIPE", "broken pipe"));
    },
  };
  const [client, server] = await Promise.all([
    network.secureClient(dialed, { authorities: authority, serverName: "localhost" }),
    network.secureServer(breaking, serverIdentity),
  ]);
  await server.write(BYTE);
  await client.read(new Uint8Array(1));
  isBroken = true;
  await assert.rejects(server.write(BYTE), { code: "EPIPE" });
  await client.write(new Uint8Array(10_000));
  await client.close();
  assert.equal(await countRest(server), 10_000);
  await server.close();
  listener.close();
});

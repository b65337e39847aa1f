/** A damaged reply of a database fails a statement, and never raises an error that ends the process. */
import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { DatabaseFailed } from "../../../src/ports/database.ts";
import { mutated } from "../../fuzz/mutations.ts";
import { createDatabase, hasDatabase, startDatabase } from "../../support/processes/database_servers.ts";
import { scenario } from "../../support/scenario.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { connect } from "../../support/store/sql_place.ts";

const SEEDS = 240;
const CONCURRENT = 40;
/** Milliseconds. A reply that was cut short is never completed. */
const TIMEOUT = 1_000;
const STATEMENT = { text: "SELECT 1, 'some text', NULL", values: [] };

/** Forwards connections, and damages one of the first replies. */
async function damagingProxy(port: number, random: SeededRandom): Promise<net.Server> {
  let untilDamage = random.below(7);
  const proxy = net.createServer((client) => {
    const database = net.connect(port, "127.0.0.1");
    const close = () => void (client.destroy(), database.destroy());
    for (const socket of [client, database]) socket.on("error", close).on("close", close);
    client.pipe(database);
    database.on("data", (chunk: Uint8Array) => {
      if (untilDamage === 0) setTimeout(close, TIMEOUT);
      client.write(untilDamage-- === 0 ? mutated(chunk, random) : chunk);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return proxy;
}

for (const kind of ["postgres", "mysql"] as const) {
  scenario(`${kind}: a damaged reply fails only its connection`, async (fixture) => {
    const server = await startDatabase(kind);
    fixture.finally(() => server.close());
    const source = await createDatabase(server, "damaged");
    let [seed, failures] = [0, 0];
    const work = async () => {
      while (seed < SEEDS) {
        const proxy = await damagingProxy(server.port, new SeededRandom(++seed));
        const { port } = proxy.address() as net.AddressInfo;
        const database = await connect(kind, source.replace(String(server.port), String(port)), 1);
        for (let i = 0; i < 4; i++) {
          await database.query(STATEMENT).catch((error) =>
            assert.ok(error instanceof DatabaseFailed && ++failures, error)
          );
        }
        await database.close();
        proxy.close();
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT }, work));
    assert.ok(failures > SEEDS / 10, `${failures} statements have failed`);
  }, { ignore: !hasDatabase(kind) });
}

/** The SQL store passes the store conformance suite on real database servers. */
import type { Store } from "../../../src/ports/store.ts";
import { encrypted, messagesOnly } from "../../../src/store/mod.ts";
import { storeConformance } from "../../conformance/store.ts";
import {
  createDatabase,
  type DatabaseKind,
  hasDatabase,
  startDatabase,
} from "../../support/processes/database_servers.ts";
import { SeededRandom } from "../../support/seeded_random.ts";
import { sqlPlaces } from "../../support/store/sql_place.ts";

const kinds: readonly DatabaseKind[] = ["postgres", "mysql"];

for (const kind of kinds) {
  if (!hasDatabase(kind)) continue;
  const server = startDatabase(kind);
  server.catch(() => {});
  const source = server.then((started) => createDatabase(started, "conformance"));
  source.catch(() => {});
  const places = (wrap: (store: Store) => Store) => sqlPlaces(kind, () => source, wrap);
  storeConformance(`SQL, ${kind}`, () => places((store) => store)());
  // The key is wiped when a store is opened.
  const options = () => ({ key: new TextEncoder().encode("a key"), cipher: "AES", random: new SeededRandom(2) });
  storeConformance(`SQL, ${kind}, AES`, () => places((store) => encrypted(store, options()))({ overhead: 29 }));
  storeConformance(`RAFT_SQL, ${kind}`, () => places(messagesOnly)({ keepsClients: false }));
  Deno.test(`SQL, ${kind}: the server ends`, async () => await (await server).close());
}

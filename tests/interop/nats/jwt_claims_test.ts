/** The table of JWT claims describes a current nats-server too, except for the rows that say otherwise. */
import assert from "node:assert/strict";
import { CLAIMED_ACCOUNTS, claimsConfig, tryClaims } from "../../support/nats/jwt_claims.ts";
import { isOlderVersion } from "../../../src/protocol/nats_version.ts";
import { newerNatsServers, startNatsServer } from "../../support/processes/nats_server.ts";

for (const [version, path] of Object.entries(newerNatsServers)) {
  if (isOlderVersion(version, "2.14.0")) continue;
  Deno.test(`nats-server ${version} applies JWT claims as the table says`, async () => {
    const dir = await Deno.makeTempDir();
    for (const [key, jwt] of CLAIMED_ACCOUNTS) await Deno.writeTextFile(`${dir}/${key}.jwt`, jwt);
    const config = claimsConfig(`resolver { type: cache, dir: "${dir}", timeout: "100ms" }`);
    const server = await startNatsServer({ path, config });
    try {
      const { actual, expected } = await tryClaims(server.port, "natsServer");
      assert.deepEqual(actual, expected);
    } finally {
      await server.stop();
      await Deno.remove(dir, { recursive: true });
    }
  });
}

/** Configurations that nats-server starts with, and in which the streaming server has no login of its own. */
import assert from "node:assert/strict";
import bcrypt from "bcryptjs";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { scenario } from "../../support/scenario.ts";

const HASH = bcrypt.hashSync("secret", 4);

const CONFIGURATIONS: readonly (readonly [name: string, config: string, field: string])[] = [
  ["a single user with a hash", `authorization { user: ann, password: "${HASH}" }`, "pass"],
  ["a token with a hash", `authorization { token: "${HASH}" }`, "auth_token"],
  [
    "a variable named PASS and a reconnect delay with a unit",
    `authorization { PASS: secret, users: [{ user: ann, password: $PASS }] }\nleafnodes { reconnect: "50ms" }`,
    "pass",
  ],
];

for (const [name, config, field] of CONFIGURATIONS) {
  scenario(`the server starts with ${name}, and admits only the right secret`, async (fixture) => {
    Deno.writeTextFileSync(`${fixture.folder}/server.conf`, config);
    const { url } = await fixture.server(["-c", "server.conf"]);
    for (const secret of ["secret", HASH, ""]) {
      const client = await RawNatsClient.connect(Number(new URL(url).port));
      const heard = await client.ask(quietConnect({ user: "ann", [field]: secret }));
      assert.equal(heard, secret === "secret" ? "" : "-ERR 'Authorization Violation'\r\n", secret);
      await client.close();
    }
  });
}

/** What the API audit advisory says about the client of a request. */
import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

const ACCOUNTS = `
jetstream { store_dir: data }
accounts {
  A { jetstream: enabled, users: [{ user: a, password: secret }], exports: [{ service: "$JS.API.>" }] }
  B { users: [{ user: b, password: secret }], imports: [{ service: { account: A, subject: "$JS.API.>" }, to: "A.>" }] }
}
`;

scenario("the audit describes a client of its account, and only the account of an importer", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/a.conf`, ACCOUNTS);
  const { url } = await fixture.server(["-c", "a.conf"]);
  const login = async (user: string) => {
    const nc = await connect({ servers: url, user, pass: "secret", reconnect: false });
    fixture.finally(() => nc.close());
    return nc;
  };
  const [own, importer] = [await login("a"), await login("b")];
  const audit = own.subscribe("$JS.EVENT.ADVISORY.API", { max: 2 });
  await own.request("$JS.API.STREAM.NAMES", "", { timeout: TEST_TIMEOUT });
  await importer.request("A.STREAM.NAMES", "", { timeout: TEST_TIMEOUT });
  const texts = await Array.fromAsync(audit, (message) => message.string());
  const clients = texts.map((text) => JSON.parse(text).client).map(({ acc, user, host }) => [acc, user, host]);
  assert.deepEqual(clients, [["A", "a", "127.0.0.1"], ["B", undefined, undefined]]);
  assert.doesNotMatch(texts.join(), /secret/);
});

/** JetStream in operator mode: accounts and their limits come from JWTs, and no node has streaming credentials. */
import assert from "node:assert/strict";
import { createAccount, createUser, type KeyPair } from "@nats-io/nkeys";
import { jwtAuthenticator } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { NO_LIMITS, token } from "../../support/nats/nats_credentials.ts";
import { Operator } from "../../support/nats/operator.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { codeOf, Nodes, Tenant } from "./support.ts";

const operator = new Operator();
const granting = (limits: object) => ({ limits: { ...NO_LIMITS, ...limits } });

function login(fixture: Scenario, url: string, account: KeyPair): Promise<Tenant> {
  const user = createUser();
  const jwt = token(account, user, "user", { pub: {}, sub: {}, subs: -1, data: -1, payload: -1 });
  return Tenant.connect(fixture, url, { authenticator: jwtAuthenticator(jwt, user.getSeed()) });
}

scenario("a resolver adds, changes and deletes an account, whose data stays", async (fixture) => {
  const text = operator.config([], `resolver { type: full, dir: "${fixture.folder}/jwt", allow_delete: true }`);
  const { server } = await serverInProcess(fixture, text);
  const system = await login(fixture, server.url, operator.systemAccount);
  const account = createAccount();
  let iat = Math.floor(Date.now() / 1_000) - 100;
  const push = async (limits: object) => {
    const jwt = operator.account(account, granting(limits), { iat: iat++ });
    assert.equal((await system.request("$SYS.REQ.CLAIMS.UPDATE", jwt)).data.code, 200);
  };
  await push({});
  const tenant = await login(fixture, server.url, account);
  assert.deepEqual([codeOf(await tenant.api("INFO")), codeOf(await system.api("INFO"))], [10039, 10039]);
  await push({ disk_storage: -1, streams: 1 });
  await tenant.addStream("S");
  await tenant.request("S.a", "kept");
  assert.deepEqual([await tenant.tryStream("T"), await tenant.tryStream("S", { max_msgs: 9 }, "UPDATE")], [10027, 0]);
  await push({ tiered_limits: { R3: { disk_storage: -1 } } });
  assert.deepEqual([await tenant.tryStream("T"), codeOf(await tenant.request("S.a"))], [10120, 10120]);

  const deletion = token(operator.key, operator.key, "generic", { accounts: [account.getPublicKey()] });
  assert.equal((await system.request("$SYS.REQ.CLAIMS.DELETE", deletion)).data.code, 200);
  await tenant.connection.closed();
  await push({ disk_storage: -1 });
  assert.deepEqual(await (await login(fixture, server.url, account)).payloads("S"), ["kept"]);
});

scenario("an operator does not take over the streams of a server that had no accounts", async (fixture) => {
  const { server } = await serverInProcess(fixture, "port: -1");
  await (await Tenant.connect(fixture, server.url, {})).addStream("S");
  await server.stop();
  await assert.rejects(serverInProcess(fixture, operator.config()), /the store belongs to account "\$G"/);
});

scenario(
  "a cluster starts without credentials, and its leader serves the accounts of other nodes' clients",
  async (fixture) => {
    const [tiered, plain] = [createAccount(), createAccount()];
    const tiers = { R1: { disk_storage: 100, streams: 1 }, R3: { disk_storage: 100, streams: 1 } };
    const text = operator.config([[tiered, granting({ tiered_limits: tiers })], [
      plain,
      granting({ disk_storage: 200 }),
    ]]);
    const nodes = new Nodes(fixture);
    const onFollower = async (account: KeyPair) => {
      const leader = await nodes.leader();
      return await login(fixture, nodes.all.find((node) => node !== leader)!.server.url, account);
    };
    await nodes.start(() => text);
    const [a, b] = [await onFollower(tiered), await onFollower(plain)];
    await a.addStream("ONE");
    for (const tenant of [a, b]) await tenant.addStream("S", { num_replicas: 3 });
    assert.deepEqual([await a.tryStream("T", { num_replicas: 3 }), await a.tryStream("T", { num_replicas: 2 })], [
      10027,
      10120,
    ]);
    // Each message counts 40 bytes in a tier, and 120 without tiers.
    const publish = async (tenant: Tenant) => codeOf(await tenant.request("S.a", "1234567"));
    assert.deepEqual([await publish(a), await publish(a), await publish(a)], [0, 0, 10002]);
    assert.deepEqual([await publish(b), await publish(b)], [0, 10002]);
    const { R1, R3 } = (await a.api("INFO")).tiers;
    assert.deepEqual([R1.streams, R1.storage, R3.streams, R3.storage, R3.limits.max_storage], [1, 0, 1, 240, 100]);

    await nodes.start(() => text);
    await eventually(async () => {
      const page = await (await nodes.leader()).server.page("/jsz", new URLSearchParams("accounts=1"));
      const enabled = JSON.parse(page!.body).account_details?.filter((each: object) => !("disabled" in each));
      return enabled?.length === 2 || undefined;
    }, "the accounts that have streams");
    assert.deepEqual(await (await onFollower(plain)).payloads("S"), ["1234567"]);
  },
);

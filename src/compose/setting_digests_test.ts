import assert from "node:assert/strict";
import { defaultOptions } from "../config/mod.ts";
import { settingDigests } from "./setting_digests.ts";

Deno.test("a port that only one node has is a difference if it admits a user without a login", () => {
  const differences = (webSocket: object) => {
    const options = defaultOptions();
    Object.assign(options.nats.webSocket, webSocket);
    const [plain, changed] = [settingDigests(defaultOptions()), settingDigests(options)];
    return Object.keys(plain).filter((key) => plain[key] !== changed[key]);
  };
  assert.deepEqual(differences({ port: 8080 }), []);
  assert.deepEqual(differences({ port: 8080, noAuthUser: "admin" }), ["users without a login"]);
});

Deno.test("logins and limits change the digests, and the order of users does not", () => {
  const digests = (nats: object) => {
    const options = defaultOptions();
    Object.assign(options.nats, nats);
    return settingDigests(options);
  };
  const users = [{ user: "a", password: "1" }, { user: "b", password: "2" }];
  assert.deepEqual(digests({ users, port: 1 }), digests({ users: users.toReversed(), port: 2 }));
  for (const change of [{ users }, { token: "t" }, { maxPayload: 1 }, { maxConnections: 1 }, { systemAccount: "S" }]) {
    assert.notDeepEqual(digests(change), digests({}), JSON.stringify(change));
  }
});

Deno.test("a node that does not fsync, or declares another stream, differs", () => {
  const options = defaultOptions();
  const plain = settingDigests(options);
  options.streaming.cluster.sync = true;
  assert.deepEqual(settingDigests(options), plain);
  options.streaming.cluster.sync = false;
  options.nats.declaredStreams = [{ label: "S", name: "S", config: {}, consumers: [] }];
  const changed = settingDigests(options);
  assert.deepEqual(Object.keys(plain).filter((key) => plain[key] !== changed[key]), [
    "cluster_sync",
    "declared streams",
  ]);
});

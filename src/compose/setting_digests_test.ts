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

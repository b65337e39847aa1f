import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { ServerAdvisories, type ServerAdvisoryDependencies } from "./server_advisories.ts";

function standalone() {
  const heard: unknown[] = [];
  const decoder = new TextDecoder();
  const publish = (subject: Uint8Array, payload: Uint8Array) => {
    const { server, dropped } = JSON.parse(decoder.decode(payload));
    heard.push([decoder.decode(subject).replace("$JS.EVENT.ADVISORY.", ""), server, dropped]);
  };
  const deps = {
    clock: new VirtualClock(),
    nuid: { next: () => "id" },
    journal: { nodeId: "" },
    natsName: () => "edge",
    systemBus: () => ({ isHeard: () => true, publish }),
  };
  return { heard, advisories: new ServerAdvisories(deps as unknown as ServerAdvisoryDependencies) };
}

Deno.test("a full disk is announced once each time that it fills", () => {
  const { heard, advisories } = standalone();
  for (const isFull of [false, true, true, false, true]) advisories.setOutOfSpace(isFull);
  assert.deepEqual(heard, Array(2).fill(["SERVER.OUT_OF_STORAGE", "edge", undefined]));
});

Deno.test("the requests that were refused in one interval share an advisory", () => {
  const { heard, advisories } = standalone();
  for (let i = 0; i < 3; i++) advisories.overloaded();
  advisories.maintain();
  advisories.maintain();
  assert.deepEqual(heard, [["API.LIMIT_REACHED", "edge", 3]]);
});

import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine_driver.ts";
import { EXTENDED_STREAMS_VERSION, JETSTREAM_VERSION } from "../../protocol/operations.ts";
import { encodeStreamRecord } from "./streams.ts";

Deno.test("only a mirror that is created under version 3 omits its subjects, also after an upgrade", () => {
  const driver = new MachineDriver();
  driver.stream({ name: "model", subjects: [], mirror: { name: "origin" } }, "$JS.model");
  const omits = [JETSTREAM_VERSION, EXTENDED_STREAMS_VERSION].map((version) => {
    const [name, channel] = [`m${version}`, `$JS.m${version}`];
    const config = JSON.stringify({ ...driver.channel("$JS.model").stream!.config, name });
    driver.create(channel);
    driver.commit({ kind: "set stream", channel, config, created: driver.wall, version });
    driver.commit({ kind: "set stream", channel, config: "", created: 0n, version: EXTENDED_STREAMS_VERSION });
    return JSON.parse(encodeStreamRecord(driver.channel(channel).stream!)).omitsSubjects;
  });
  assert.deepEqual(omits, [undefined, true]);
});

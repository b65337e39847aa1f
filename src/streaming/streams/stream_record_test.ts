import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { encodeStreamRecord } from "./streams.ts";
import { Feature } from "../../protocol/features.ts";

Deno.test("only a mirror that is created under version 3 omits its subjects, also after an upgrade", () => {
  const driver = new MachineDriver();
  driver.stream({ name: "model", subjects: [], mirror: { name: "origin" } }, "$JS.model");
  const omits = [Feature.jetStream, Feature.mirrorsWithoutSubjects].map((version) => {
    const [name, channel] = [`m${version}`, `$JS.m${version}`];
    const config = JSON.stringify({ ...driver.channel("$JS.model").stream!.config, name });
    driver.create(channel);
    driver.commit({ kind: "set stream", channel, config, created: driver.wall, version });
    driver.commit({ kind: "set stream", channel, config: "", created: 0n, version: Feature.mirrorsWithoutSubjects });
    return JSON.parse(encodeStreamRecord(driver.channel(channel).stream!)).omitsSubjects;
  });
  assert.deepEqual(omits, [undefined, true]);
});

import assert from "node:assert/strict";
import { MachineDriver } from "../../../../tests/support/machine/machine_driver.ts";
import type { Journal } from "../../../ports/journal.ts";
import { refusalToReserve } from "./stream_capacity.ts";
import { Feature } from "../../../protocol/features.ts";

/** The streaming account has the stream `foo`, and the account B one of the same name and subject. */
function withTwoAccounts(): MachineDriver {
  const driver = new MachineDriver();
  driver.stream();
  const { config } = driver.channel().stream!;
  const channel = "$JS.@B.foo";
  driver.create(channel);
  const operation = {
    channel,
    config: JSON.stringify(config),
    created: driver.wall,
    version: Feature.accounts,
  };
  assert.equal(driver.commit({ kind: "set stream", ...operation }).kind, "done");
  return driver;
}

Deno.test("an account's view shows its own streams, also after a snapshot has replaced the state", () => {
  const follower = new MachineDriver({}, false);
  const views = ["", "B", "C"].map((account) => follower.machine.forAccount(account).state);
  const shown = () =>
    views.map(({ streams, subjects }) => [streams.get("foo")?.name, subjects.findCovering("foo")?.value, streams.size]);
  const nothing = [undefined, undefined, 0];
  follower.machine.restore(withTwoAccounts().machine.snapshot());
  assert.deepEqual(shown(), [["foo", "foo", 1], ["$JS.@B.foo", "foo", 1], nothing]);
  follower.machine.restore(new MachineDriver().machine.snapshot());
  assert.deepEqual(shown(), [nothing, nothing, nothing]);
});

Deno.test("another account's first stream waits until every node has been upgraded", () => {
  const upgraded = withTwoAccounts();
  const { config } = upgraded.channel().stream!;
  const refusal = ({ machine }: MachineDriver, account: string, operationsVersion: number) =>
    refusalToReserve({ machine: machine.forAccount(account), journal: { operationsVersion } as Journal }, config);
  const mixed = new MachineDriver();
  assert.match(
    refusal(mixed, "C", Feature.ownTimestamps)!.description,
    /needs every node of the cluster to be upgraded/,
  );
  assert.equal(refusal(mixed, "", Feature.ownTimestamps), undefined);
  assert.equal(refusal(mixed, "C", Feature.accounts), undefined);
});

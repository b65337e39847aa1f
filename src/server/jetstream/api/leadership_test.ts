import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { StepDown } from "../../failover/mod.ts";
import type { ConsumerDependencies } from "./consumer_commits.ts";
import { leadershipOperations } from "./leadership.ts";

/** Sends both step-down requests in the account. Returns their error codes and the number of transfers. */
async function stepDownIn(account: string): Promise<[number[], number]> {
  const clock = new VirtualClock();
  let transfers = 0;
  const members = ["a", "b"].map((id) => ({ id, voter: true }));
  const journal = { nodeId: "a", describe: () => ({ members }), handOver: () => transfers++ };
  const channel = { stream: { config: { name: "S" } }, consumers: new Map([["c", { config: {} }]]) };
  const machine = { state: { account, streams: new Map([["S", channel]]) } };
  const codes: number[] = [];
  const deps = { clock, journal, machine, clusterName: "" } as unknown as ConsumerDependencies;
  for (const operation of Object.values(leadershipOperations(deps))) {
    const reply = await operation.handle({ names: ["S", "c"], text: "", reply: new Uint8Array(0) });
    await (reply as Partial<StepDown>).transfer?.();
    codes.push((reply as { err_code?: number }).err_code ?? 0);
  }
  await clock.settle();
  return [codes, transfers];
}

Deno.test("only the streaming account's step-down requests move the shared leader", async () => {
  assert.deepEqual(await stepDownIn(""), [[0, 0], 2]);
  assert.deepEqual(await stepDownIn("B"), [[10036, 10036], 0]);
});

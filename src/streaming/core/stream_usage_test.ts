import assert from "node:assert/strict";
import { StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import { reservedBytes } from "./stream_usage.ts";

Deno.test("the bytes of a stream count for the server and for its account's tier, while it has any", () => {
  for (const [storage, bytes] of [["file", 37], ["memory", 23]] as const) {
    const driver = new StreamDriver({ storage, max_bytes: 500 });
    const { state } = driver.machine;
    const usage = () => [{ ...state.usage }, ...state.accounts.get("")!.usage];
    const none = { file: 0, memory: 0 };
    driver.add("a.x");
    driver.add("a.x");
    assert.deepEqual(usage(), [{ ...none, [storage]: 2 * bytes }, [1, { ...none, [storage]: 2 * bytes }]]);
    driver.change({ kind: "remove messages", removed: [1, 2], exhausted: [] });
    assert.deepEqual(usage(), [none]);
    driver.stream({ storage });
    assert.deepEqual([reservedBytes(state, storage), reservedBytes(state, storage, driver.own.stream)], [500, 0]);
    assert.equal(reservedBytes(state, storage === "file" ? "memory" : "file"), 0);
  }
});

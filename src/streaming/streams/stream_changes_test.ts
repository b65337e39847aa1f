import assert from "node:assert/strict";
import { CHANNEL, StreamDriver } from "../../../tests/support/machine/stream_driver.ts";
import type { Operation } from "../../protocol/operations/operations.ts";
import { refusalBySeal } from "./stream_changes.ts";

Deno.test("a seal refuses every operation that changes messages, and no other", () => {
  const driver = new StreamDriver();
  const refuses = (operation: object) =>
    refusalBySeal(driver.machine.state, { channel: CHANNEL, ...operation } as Operation) !== undefined;
  const moved = (subscriptionId: number) => ({
    kind: "publish",
    channel: "x",
    original: { channel: CHANNEL, subscriptionId },
  });
  const kinds = ["publish", "purge", "delete message", "remove messages", "commit acks", "import acks"];
  const changing = [...kinds.map((kind) => ({ kind })), { kind: "expire", first: 1 }, moved(0)];
  assert.deepEqual(changing.filter(refuses), []);
  driver.configure({ sealed: true });
  assert.deepEqual(changing.filter(refuses), changing);
  const others = [{ kind: "expire", first: 0 }, { kind: "subscribe" }, { kind: "set consumer" }, moved(1)];
  assert.deepEqual(others.filter(refuses), []);
});

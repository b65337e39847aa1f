import assert from "node:assert/strict";
import { fixedBuffer } from "../../../protocol/memory_buffers.ts";
import { CopyMemory } from "../../../protocol/copy_memory.ts";
import { inTurn } from "./commit_turns.ts";

Deno.test("commits overlap only up to half of the limit, and a failed one stops no other", async () => {
  for (const [held, expected] of [[5, "(())"], [6, "()()"]] as const) {
    const memory = new CopyMemory(fixedBuffer(10));
    memory.set({}, held);
    let order = "";
    const commit = async () => {
      order += "(";
      await null;
      order += ")";
      throw new Error("refused");
    };
    await Promise.allSettled([inTurn(memory, commit), inTurn(memory, commit)]);
    assert.equal(order, expected);
  }
});

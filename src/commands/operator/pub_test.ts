import assert from "node:assert/strict";
import { linesOf } from "./pub.ts";

Deno.test("lines end at LF, CR LF or CR wherever the input is split, and trailing empty lines are dropped", async () => {
  const input = new TextEncoder().encode("a\nbb\r\n\r\nc\rd\n\n\r\n");
  for (let at = 0; at <= input.length; at++) {
    const lines = await Array.fromAsync(linesOf([input.slice(0, at), input.slice(at)]));
    assert.deepEqual(lines.map((line) => new TextDecoder().decode(line)), ["a", "bb", "", "c", "d"], `${at}`);
  }
});

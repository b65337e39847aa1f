/** Corrupts files on a real disk. */
import assert from "node:assert/strict";

/** Flips a bit where `text` occurs in a file. */
export function spoil(path: string, text: string): void {
  const bytes = Deno.readFileSync(path);
  const at = new TextDecoder("latin1").decode(bytes).indexOf(text);
  assert.ok(at > 0, `${text} is in ${path}`);
  bytes[at]! ^= 1;
  Deno.writeFileSync(path, bytes);
}

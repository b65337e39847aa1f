/**
 * Each connection holds its own ciphertext of a payload that many share. Only a few connections of the process may
 * therefore work in large parts at a time. The others take one record at a time, which is slower.
 */
import { assert } from "../../protocol/assert.ts";

export const LARGE_PARTS_MAX = 8;

let taken = 0;

/** A caller that gets `true` must call {@link returnLargePart}. */
export function takeLargePart(): boolean {
  if (taken === LARGE_PARTS_MAX) return false;
  taken++;
  return true;
}

export function returnLargePart(): void {
  assert(taken > 0, "only a part that was taken is returned");
  taken--;
}

import assert from "node:assert/strict";
import type { Wal } from "../log/mod.ts";
import { kindNumber } from "../wire/mod.ts";
import { summarize } from "./log_summary.ts";

function logWithIdentity(payload: Uint8Array): Wal {
  const kind = kindNumber("identity");
  const read = () => [{ kind, index: 1, term: 1, payload }];
  return {
    directory: "log",
    baseIndex: 0,
    lastIndex: 1,
    commitHint: 1,
    term: () => 1,
    kind: () => kind,
    read,
  } as unknown as Wal;
}

Deno.test("an encrypted log that is opened without its key is refused before any entry is applied", () => {
  assert.equal(summarize(logWithIdentity(new TextEncoder().encode("abc")), undefined).identityInLog, "abc");
  for (const cipher of [1, 2]) {
    const sealed = Uint8Array.of(cipher, ...new Uint8Array(40).fill(0x41));
    assert.throws(() => summarize(logWithIdentity(sealed), undefined), /if the log is encrypted, give its key/);
  }
});

Deno.test("the summary has the index of the identity's entry", () => {
  assert.equal(summarize(logWithIdentity(Uint8Array.of(97)), undefined).identityIndex, 1);
});

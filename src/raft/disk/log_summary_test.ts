import assert from "node:assert/strict";
import { FileFailed } from "../../ports/files.ts";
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

Deno.test("an entry that cannot be decrypted stops the start, and a read error stays one", () => {
  const failing = (error: Error) => () =>
    summarize(Object.assign(logWithIdentity(Uint8Array.of(97)), { read: () => assert.fail(error) }), undefined);
  assert.throws(failing(new Error("wrong key")), /StartFailed: .* entry 1 cannot be decrypted: wrong key/);
  assert.throws(failing(new FileFailed("other", "log", "unreadable")), FileFailed);
});

Deno.test("the summary has one run for each term, and no commit index beyond the log", () => {
  const log = { baseIndex: 1, lastIndex: 4, commitHint: 9, term: (index: number) => index >> 1, kind: () => -1 };
  const { runs, commit } = summarize(log as unknown as Wal, undefined);
  assert.deepEqual([runs, commit], [[{ from: 2, term: 1 }, { from: 4, term: 2 }], 4]);
});

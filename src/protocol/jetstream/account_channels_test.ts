import assert from "node:assert/strict";
import { foldCase, isChannelName } from "../subjects/subjects.ts";
import { accountOfChannel, streamChannelPrefix, STREAMING_ACCOUNT } from "./account_channels.ts";

Deno.test("a channel's name gives back its account, whatever characters that has", () => {
  const accounts = ["SALES", "$G", "a.b", "a%002eb", "a/b", "* >", "ü", "😀", "\0", "@", "."];
  const names = accounts.map((account) => `${streamChannelPrefix(account)}S`);
  assert.deepEqual(names.map(accountOfChannel), accounts);
  assert.deepEqual(names.map((name) => accountOfChannel(`${name}.1`)), accounts);
  assert.ok(names.every((name) => isChannelName(name) && /^[\x21-\x7e]+$/.test(name)));
  assert.equal(new Set(names.map(foldCase)).size, accounts.length);
  assert.deepEqual(names.slice(0, 3), ["$JS.@SALES.S", "$JS.@$G.S", "$JS.@a%002eb.S"]);
});

Deno.test("the channel names of released builds belong to the streaming account", () => {
  for (const name of ["orders", "a.@b.c", "$JS.S", "$JS.@S", "$JS._S.1", "$JS.@.S"]) {
    assert.equal(accountOfChannel(name), STREAMING_ACCOUNT, name);
  }
});

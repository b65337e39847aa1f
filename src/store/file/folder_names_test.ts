import assert from "node:assert/strict";
import fc from "fast-check";
import { anyCharacter } from "../../../tests/support/any_character.ts";
import { AWKWARD_NAMES } from "../../../tests/support/store/awkward_names.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import { isEntryName } from "../../system/files/files.ts";
import { channelOfFolder, escapedFolder, isHashedFolder, mayStayUnescaped } from "./folder_names.ts";

Deno.test("escaped names never change, because stored directories have them", () => {
  assert.deepEqual(["user|1", "plant\\line1", "$JS.caf\u00e9", "con", "a.", "\u{1f600}"].map(escapedFolder), [
    "escaped..user%7c1",
    "escaped..plant%5cline1",
    "escaped..$%4a%53.caf%u00e9",
    "escaped..con",
    "escaped..a%2e",
    "escaped..%ud83d%ude00",
  ]);
  assert.equal(escapedFolder("x".repeat(246)), `escaped..${"x".repeat(246)}`);
  assert.equal(
    escapedFolder("x".repeat(247)),
    "hashed..8bc77a86581f859d2e8f43381d0e0312e80551ea4960aa6c2cdedf5566d57cec",
  );
});

Deno.test("an escaped name is valid everywhere, is no channel's name, and leads back to its channel", () => {
  const unit = fc.oneof(anyCharacter, fc.constantFrom(".", " ", "%", "%7c", "%u", "\ud800", "escaped..", "con"));
  const name = fc.oneof(fc.constantFrom(...AWKWARD_NAMES), fc.string({ unit, minLength: 1, size: "medium" }));
  const property = fc.property(name, (channel) => {
    const folder = escapedFolder(channel);
    assert.match(folder, /^[a-z0-9_$@.%-]{1,255}$/);
    assert.ok(isEntryName(folder, "windows") && !isChannelName(folder) && !mayStayUnescaped(folder));
    if (!isHashedFolder(folder)) assert.equal(channelOfFolder(folder), channel);
    if (mayStayUnescaped(channel)) assert.equal(channelOfFolder(channel), channel);
  });
  fc.assert(property, { seed: 64, numRuns: 500 });
});

Deno.test("a directory that only resembles an escaped one keeps its name", () => {
  for (const folder of ["user%7c1", "escaped..%61", "escaped..%7C", "escaped..%", "escaped..A"]) {
    assert.equal(channelOfFolder(folder), folder);
  }
});

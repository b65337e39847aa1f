import assert from "node:assert/strict";
import { ADMIN_OPTIONS, firstWord, isPlace } from "./typed_options.ts";

Deno.test("whatever follows -s is the server's address, unless it is an option or a boolean", () => {
  for (const next of ["hub", "127.0.0.2", "hub:4222", "nats://hub", "a,b", "[::1]"]) {
    assert.ok(isPlace("s", next), next);
  }
  for (const next of [undefined, "-c", "--json", "true", "false"]) assert.ok(!isPlace("s", next), next);
});

Deno.test("a command after -s is no address, and makes none of its arguments one", () => {
  const split = (line: string) => {
    const { word, others } = firstWord(line.split(" "), ADMIN_OPTIONS, ["pub"]);
    return `${word}: ${others.join(" ")}`;
  };
  assert.equal(split("-s hub pub orders"), "pub: -s hub orders");
  assert.equal(split("-s pub orders"), "pub: -s=true orders");
  assert.equal(split("--wait 1s --json"), "undefined: --wait 1s --json");
});

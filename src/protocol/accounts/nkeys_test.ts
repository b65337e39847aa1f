import assert from "node:assert/strict";
import { createAccount, createOperator, createServer, createUser } from "@nats-io/nkeys";
import { decodePublicKey, encodePublicKey, isPublicKey } from "./nkeys.ts";

const kinds = [["account", createAccount], ["operator", createOperator], ["server", createServer], [
  "user",
  createUser,
]] as const;

Deno.test("public keys round-trip with the official nkeys library, and only as their own kind", () => {
  for (const [kind, create] of kinds) {
    const text = create().getPublicKey();
    assert.equal(encodePublicKey(kind, decodePublicKey(text)!), text);
    for (const [other] of kinds) assert.equal(isPublicKey(text, other), other === kind);
  }
});

Deno.test("a changed character, a wrong length or a seed is not a public key", () => {
  const user = createUser();
  const text = user.getPublicKey();
  const changed = text.slice(0, 20) + (text[20] === "A" ? "B" : "A") + text.slice(21);
  for (const bad of ["", changed, text.slice(1), text.toLowerCase(), new TextDecoder().decode(user.getSeed())]) {
    assert.equal(decodePublicKey(bad), undefined);
  }
});

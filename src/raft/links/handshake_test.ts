import assert from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { scriptedConnection } from "../../../tests/support/virtual/scripted_connection.ts";
import { greeting, readGreeting } from "./greeting.ts";
import { dialerHandshake, listenerHandshake } from "./handshake.ts";
import { LinkSecret } from "./link_secret.ts";

const BOOT = "00000000000000aa";
const TERMS = { clusterId: "t", identity: "i", dialler: BOOT, listener: "b", secret: "" };
const SECRET = new LinkSecret({ ...TERMS, sharedKey: new Uint8Array(32) });
const THEIRS = new Uint8Array(16).fill(1);
/** The nonce that this side draws. */
const OURS = new Uint8Array(16);
new SeededRandom(1).fill(OURS);

Deno.test("a dialler proves itself again only to a listener that has proved both nonces", async () => {
  for (const isRight of [true, false]) {
    const connection = scriptedConnection(THEIRS, SECRET.proof("welcome", isRight ? OURS : THEIRS, THEIRS));
    const proved = await dialerHandshake(connection as never, SECRET, BOOT, new SeededRandom(1));
    assert.deepEqual(proved?.sealingKey, isRight ? SECRET.sealingKey(OURS, THEIRS) : undefined);
    assert.deepEqual(connection.written.slice(48), isRight ? [...SECRET.proof("go", OURS, THEIRS)] : []);
  }
});

Deno.test("a listener accepts only a last proof that covers its own nonce", async () => {
  for (const isRight of [true, false]) {
    const go = SECRET.proof("go", THEIRS, isRight ? OURS : THEIRS);
    const connection = scriptedConnection(THEIRS, SECRET.proof("hello", THEIRS), go);
    const proved = await listenerHandshake(connection as never, SECRET, new SeededRandom(1));
    assert.deepEqual(proved?.sealingKey, isRight ? SECRET.sealingKey(THEIRS, OURS) : undefined);
    assert.deepEqual(connection.written, [...OURS, ...SECRET.proof("welcome", THEIRS, OURS)]);
  }
});

Deno.test("a greeting names its handshake and its process, however it is cut", async () => {
  for (const handshake of ["tls", "proofs"] as const) {
    const connection = scriptedConnection(...Array.from(greeting(handshake, BOOT), (byte) => [byte]));
    assert.deepEqual(await readGreeting(connection as never), { handshake, boot: BOOT });
  }
  assert.equal(await readGreeting(scriptedConnection(greeting("tls", BOOT).with(7, 0x33)) as never), undefined);
});

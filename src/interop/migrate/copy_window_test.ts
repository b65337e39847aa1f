/** A copy's send window, its rate limit, and its handling of replies. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { CopyWindow } from "./copy_window.ts";
import { Pace } from "./pace.ts";
import { verdictOn } from "./publish_reply.ts";

Deno.test("an ack covers all earlier messages, and the window stays within its limits", () => {
  fc.assert(
    fc.property(fc.nat(1_000), fc.array(fc.tuple(fc.nat(5_000), fc.nat(20))), (last, steps) => {
      const window = new CopyWindow(last);
      let next = last + 1;
      for (const [size, confirmed] of steps) {
        if (window.hasCapacity) {
          assert.equal(window.next, next++);
          window.sent(size);
        }
        const upTo = window.stored + confirmed;
        const before = window.stored;
        assert.equal(window.confirm(upTo), window.stored - before);
        assert.equal(window.stored, Math.min(upTo, next - 1));
        assert.equal(window.isEmpty, window.stored === next - 1);
        assert.ok(next - 1 - window.stored <= 512);
      }
    }),
    { seed: 1 },
  );
});

Deno.test("gap fillers do not count as messages", () => {
  const window = new CopyWindow(0);
  for (const size of [10, undefined, undefined, 20]) window.sent(size);
  assert.equal(window.confirm(4), 2);
});

Deno.test("one message of any size may be sent, and a second one waits for it", () => {
  const window = new CopyWindow(0);
  window.sent(8_000_000);
  assert.equal(window.hasCapacity, false);
  window.confirm(1);
  assert.equal(window.hasCapacity, true);
});

Deno.test("the rate limit holds, and short pauses are made up for", () => {
  const pace = new Pace(1_000);
  let now = 0;
  for (let i = 0; i < 10_000; i++) {
    now += pace.waitAt(now);
    pace.count(now);
    if (i === 5_000) now += 50;
  }
  assert.ok(now > 9_800 && now < 10_000, String(now));
  assert.equal(new Pace(0).waitAt(5), 0);
});

Deno.test("a reply says whether to continue, to resynchronize or to stop", () => {
  const verdict = (response: unknown, status = 0) => {
    const { kind } = verdictOn(
      new TextEncoder().encode(typeof response === "string" ? response : JSON.stringify(response)),
      status,
    );
    return kind;
  };
  assert.equal(verdict({ stream: "a", seq: 7 }), "stored");
  assert.equal(verdict({ error: { code: 400, err_code: 10071, description: "wrong last sequence: 5" } }), "again");
  assert.equal(verdict({ error: { code: 400, err_code: 10054, description: "too large" } }), "impossible");
  assert.equal(verdict("", 503), "again");
  assert.equal(verdict("{"), "again");
  assert.equal(verdict({}), "again");
});

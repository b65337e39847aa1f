import assert from "node:assert/strict";
import { removingSetting } from "./declared_streams.ts";

const OPEN = { retention: "limits", max_msgs: -1, max_bytes: -1, max_age: 0, max_msgs_per_subject: -1 } as const;
const USAGE = { messages: 10, bytes: 500, oldest: 60e9, longestSubject: 4 };

Deno.test("a limit removes messages only if it is stricter than before and below the usage", () => {
  for (
    const [limit, used] of Object.entries({ max_msgs: 10, max_bytes: 500, max_age: 60e9, max_msgs_per_subject: 4 })
  ) {
    const at = (value: number) => ({ ...OPEN, [limit]: value });
    assert.equal(removingSetting(OPEN, at(used - 1), USAGE), limit);
    assert.equal(removingSetting(at(used), at(used - 1), USAGE), limit);
    assert.equal(removingSetting(OPEN, at(used), USAGE), undefined);
    assert.equal(removingSetting(at(used - 1), at(used - 1), USAGE), undefined);
    assert.equal(removingSetting(at(used), OPEN, USAGE), undefined);
  }
});

Deno.test("only a change to interest retention on a stream with messages removes any", () => {
  const interest = { ...OPEN, retention: "interest" } as const;
  assert.equal(removingSetting(OPEN, interest, USAGE), "retention");
  assert.equal(removingSetting(OPEN, interest, { ...USAGE, messages: 0 }), undefined);
  assert.equal(removingSetting(interest, OPEN, USAGE), undefined);
});

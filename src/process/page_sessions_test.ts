import assert from "node:assert/strict";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { PageSessions } from "./page_sessions.ts";
import type { UserCommands } from "./user_commands.ts";

const MINUTE = 60_000;

function sessions() {
  const clock = new VirtualClock();
  const closed: string[] = [];
  const kept = new PageSessions(clock, new SeededRandom(1));
  const begin = (user: string) => {
    const orders = { isOpen: true, close: () => Promise.resolve(void closed.push(user)) };
    return kept.begin({ user, commands: orders as unknown as UserCommands });
  };
  return { clock, closed, kept, begin };
}

Deno.test("a session and its connection end when it is idle, or at its maximum lifetime", async () => {
  const { clock, closed, kept, begin } = sessions();
  const [used, idle] = [begin("used"), begin("idle")];
  assert.notEqual(used, idle);
  for (let minute = 0; minute < 470; minute += 10) {
    await clock.advance(10 * MINUTE);
    assert.equal(kept.find(used)?.user, "used");
  }
  assert.deepEqual([closed, kept.find(idle)], [["idle"], undefined]);
  await clock.advance(10 * MINUTE);
  assert.deepEqual([kept.find(used), closed], [undefined, ["idle", "used"]]);
});

Deno.test("at the session limit the oldest one is evicted", () => {
  const { closed, kept, begin } = sessions();
  const ids = Array.from({ length: 52 }, (_, i) => begin(`${i}`));
  assert.deepEqual(closed, ["0", "1"]);
  assert.deepEqual([kept.find(ids[1]!), kept.find(ids[2]!)?.user], [undefined, "2"]);
  kept.close();
  assert.equal(closed.length, 52);
});

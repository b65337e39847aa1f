import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { watchForSilence } from "./silence_watch.ts";

/** Returns the events of one minute, in seconds since the start, with a peer that stops replying at `silentFrom`. */
async function minute({ silentFrom, busy = false }: { silentFrom: number; busy?: boolean }): Promise<string[]> {
  const clock = new VirtualClock();
  const events: string[] = [];
  let signs = 0;
  const second = () => Math.round(clock.now() / 1000);
  const cancel = watchForSilence(clock, {
    progress: () => busy && second() < silentFrom ? ++signs : signs,
    ask: () => {
      events.push(`asked at ${second()}`);
      if (second() < silentFrom) signs++;
    },
    onSilence: () => events.push(`silent at ${second()}`),
  });
  await clock.advance(60_000);
  cancel();
  await clock.advance(60_000);
  return events;
}

Deno.test("an idle peer is pinged every ten seconds, and a busy one never", async () => {
  assert.deepEqual(await minute({ silentFrom: 90 }), [5, 15, 25, 35, 45, 55].map((second) => `asked at ${second}`));
  assert.deepEqual(await minute({ silentFrom: 90, busy: true }), []);
});

Deno.test("a peer that hangs is detected once, within 20 seconds", async () => {
  assert.deepEqual(await minute({ silentFrom: 0 }), ["asked at 5", "asked at 10", "silent at 15"]);
  assert.deepEqual(await minute({ silentFrom: 11, busy: true }), ["asked at 15", "asked at 20", "silent at 25"]);
});

import assert from "node:assert/strict";
import { Place } from "../../../tests/support/store/store_place.ts";
import { ActiveChannels } from "./active_channels.ts";
import type { ChannelFiles } from "./recovery/mod.ts";

Deno.test("a channel is visited for 3 s after its use, while it has work, or on a full disk", () => {
  const context = new Place().context();
  const active = new ActiveChannels(context);
  const [a, b] = [9, 5].map((largestSlice, i) => ({
    directory: "ab"[i]!,
    messages: { isBusy: false, largestSlice, missingMarkers: 2 },
    ...{ subscriptions: {}, notes: {} },
  }));
  for (const each of [a, b]) active.add(each as unknown as ChannelFiles);
  const take = (now: number) => [
    active.take(now).map(({ directory }) => directory).join(""),
    context.largestSlice,
    context.missingMarkers,
  ];
  a!.messages.isBusy = true;
  assert.deepEqual([10_000, 12_999, 13_000, 13_001].map(take), [["ab", 9, 4], ["ab", 9, 4], ["ab", 9, 4], ["a", 9, 4]]);
  Object.assign(a!.messages, { isBusy: false, largestSlice: 1 });
  assert.deepEqual(take(16_000), ["a", 5, 4]);
  a!.messages.missingMarkers = 0;
  assert.deepEqual([16_001, 16_002].map(take), [["a", 5, 2], ["", 5, 2]]);
  context.isLowOnSpace = true;
  assert.deepEqual(take(20_000), ["ab", 5, 2]);
  active.delete(b as unknown as ChannelFiles);
  assert.deepEqual(take(20_001), ["a", 1, 0]);
});

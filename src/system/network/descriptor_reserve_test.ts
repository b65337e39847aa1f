import assert from "node:assert/strict";
import { DescriptorReserve } from "./descriptor_reserve.ts";

Deno.test("connections leave a reserve of descriptors, and are admitted again when others have closed", () => {
  for (const [max, most] of [[256, 192], [4_096, 3_968]] as const) {
    let open = 20;
    const reserve = new DescriptorReserve(() => ({ open, max }), () => 0);
    while (reserve.admits()) open++;
    assert.equal(open, most);
    open -= 10;
    assert.ok(reserve.admits());
  }
});

Deno.test("connections are admitted where the descriptors cannot be counted", () => {
  for (const max of [0, 256]) assert.ok(new DescriptorReserve(() => ({ open: 0, max }), () => 0).admits());
});

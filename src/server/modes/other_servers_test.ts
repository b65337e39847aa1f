import assert from "node:assert/strict";
import { OtherServers } from "./other_servers.ts";

Deno.test("only the newest servers and channels are kept beyond the limits", () => {
  const others = new OtherServers();
  for (let i = 0; i < 1_100; i++) others.found(`server${i}`, "serving", [`channel${i}`]);
  assert.deepEqual([others.list.length, others.list[0]!.server, others.has("server1099")], [1_000, "server100", true]);
  others.found("server1099", "serving", Array.from({ length: 20_000 }, (_, i) => `more${i}`));
  const { channels } = others.list.at(-1)!;
  assert.deepEqual([channels.length, channels.at(-1)], [10_000, "more19999"]);
});

/** Followers unsubscribe from a stream's subjects later than the leader. */
import assert from "node:assert/strict";
import { threeNodes, virtualTest } from "./virtual_jetstream.ts";

const REMOVALS = { UPDATE: { name: "S", subjects: ["kept"] }, DELETE: "" };

for (const [verb, body] of Object.entries(REMOVALS)) {
  virtualTest(
    `around STREAM.${verb}, a publish is either stored or told "no responders"`,
    threeNodes,
    async (servers) => {
      const { client, clock } = servers;
      await client.createStream({ name: "S", subjects: ["kept", "dropped"] });
      await clock.advance(500);
      const replies = [client.send("dropped", "before")];
      const removed = client.send(`$JS.API.STREAM.${verb}.S`, body);
      for (let i = 0; i < 40; i++) {
        replies.push(client.send("dropped", `message ${i}`));
        await clock.advance(2);
      }
      await clock.advance(1_000);
      assert.equal(JSON.parse(removed[0]!.text).error, undefined);
      const outcomes = replies.map((all) => [...new Set(all.map(({ status }) => status || "ack"))].join());
      assert.deepEqual([...new Set(outcomes)], ["ack", "503"]);
      if (verb === "UPDATE") assert.equal(await client.countIn("S"), outcomes.filter((each) => each === "ack").length);
    },
  );
}

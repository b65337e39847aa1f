/** Followers unsubscribe from a stream's subjects later than the leader. */
import assert from "node:assert/strict";
import { threeNodes, virtualTest } from "../virtual_jetstream.ts";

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

for (const killedAfter of [0, 2, 10, 30]) {
  virtualTest(
    `a large publish is never both stored and refused if the leader dies ${killedAfter} publishes after an update`,
    threeNodes,
    async ({ client, clock, harness }) => {
      await client.createStream({ name: "S", subjects: ["kept", "dropped"] });
      await clock.advance(500);
      const leader = await harness.leader();
      const payloadOf = (i: number) => `${i} `.padEnd(100_000, ".");
      const replies = [client.send("dropped", payloadOf(0))];
      client.send("$JS.API.STREAM.UPDATE.S", REMOVALS.UPDATE);
      for (let i = 0; i < 40; i++) {
        replies.push(client.send("dropped", payloadOf(i + 1)));
        if (i === killedAfter) leader.kill();
        await clock.advance(2);
      }
      await clock.advance(5_000);
      const stored = new Set<number>();
      for (let seq = await client.countIn("S"); seq > 0; seq--) {
        stored.add(parseInt(atob((await client.api("STREAM.MSG.GET.S", { seq })).message.data)));
      }
      assert.ok(stored.has(0));
      for (const [i, all] of replies.entries()) {
        for (const { status, text } of all) {
          assert.equal(stored.has(i), status === "" && JSON.parse(text).error === undefined, `publish ${i}: ${status}`);
        }
      }
    },
  );
}

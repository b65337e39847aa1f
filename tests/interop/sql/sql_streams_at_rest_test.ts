/** An SQL store encrypts its streams, keeps them with their account, and keeps a mirror's gaps, as a file store does. */
import assert from "node:assert/strict";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { Tenant } from "../../scenarios/accounts/support.ts";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { sqlScenarios } from "../../support/store/sql_scenario.ts";

const FAR = 2 ** 40;
/** A delivery does not have the subject of its inbox, so it needs a subscription of its own. */
const ALONE = { noMux: true, timeout: TEST_TIMEOUT };

for (const kind of ["postgres", "mysql"] as const) {
  const scenario = sqlScenarios(kind);

  scenario("an encrypted bucket needs its key, and stays with its account", async (fixture, store) => {
    const argsFor = (...names: string[]) => {
      const accounts = names.map((name) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: p }] }`);
      Deno.writeTextFileSync(`${fixture.folder}/x.conf`, `accounts { ${accounts.join("\n")} }`);
      return ["-js", "-c", "x.conf", "-max_msgs", "1", ...store];
    };
    for (const order of [["A", "B"], ["B", "A"]]) {
      const { server, url } = await fixture.server([...argsFor(...order), "-encryption_key", "k"]);
      const connection = await connect({ servers: url, user: "A", pass: "p" });
      const bucket = await new Kvm(connection).create("b");
      if (order[0] === "A") await Promise.all([bucket.put("one", "1"), bucket.put("two", "2")]);
      assert.deepEqual(await Array.fromAsync(await bucket.keys()), ["one", "two"]);
      await connection.close();
      await server.terminate();
      await fixture.launch(["-p", "-1", ...argsFor(...order)]).line(/the store holds encrypted streams/);
    }
  });

  scenario("prev_key changes the key, and is required while messages need it", async (fixture, store) => {
    const argsWith = (keys: string) => {
      Deno.writeTextFileSync(`${fixture.folder}/x.conf`, `jetstream { ${keys} }`);
      return ["-c", "x.conf", ...store];
    };
    const expected = [];
    for (const [key, keys] of [["a", "key: old"], ["b", "key: new, prev_key: old"]] as const) {
      const { server, url } = await fixture.server(argsWith(keys));
      const connection = await connect({ servers: url });
      const bucket = await new Kvm(connection).create("b");
      await bucket.put(key, "v");
      expected.push(key);
      assert.deepEqual(await Array.fromAsync(await bucket.keys()), expected);
      await connection.close();
      await server.terminate();
    }
    await fixture.launch(["-p", "-1", ...argsWith("key: new")]).line(/under an earlier encryption key/);
  });

  scenario("a mirror with long and short gaps continues after a kill", async (fixture, store) => {
    const copied: number[] = [];
    for (const sequences of [[FAR, FAR + 1, FAR + 4, 2 * FAR], [2 * FAR + 2, 3 * FAR]]) {
      const { server, url } = await fixture.server(["-js", ...store]);
      const client = new Tenant(await connect({ servers: url, reconnect: false }));
      fixture.finally(() => client.connection.close());
      await client.addStream("O");
      await client.addStream("M", { subjects: [], mirror: { name: "O" } });
      const state = async () => (await client.api("STREAM.INFO.M")).state;
      for (const seq of sequences) {
        await client.api("STREAM.PURGE.O", { seq });
        assert.equal((await client.request("O.a", String(seq))).seq, seq);
        await eventually(async () => (await state()).last_seq === seq || undefined, `the copy of ${seq}`);
        copied.push(seq);
      }
      assert.deepEqual(await client.payloads("M"), copied.map(String));
      assert.deepEqual([(await state()).messages, (await state()).first_seq], [copied.length, FAR]);
      await client.addConsumer("M", "c");
      for (const seq of sequences) {
        const message = await client.connection.request("$JS.API.CONSUMER.MSG.NEXT.M.c", "", ALONE);
        assert.equal(message.string(), String(seq));
        await client.connection.request(message.reply ?? "", "+ACK", ALONE);
      }
      assert.deepEqual(server.lines.filter((line) => /missing|lost|\[ERR\]/.test(line)), []);
      await server.kill();
    }
  });
}

/** An SQL store encrypts its streams and keeps them with their account, as a file store does. */
import assert from "node:assert/strict";
import { Kvm } from "@nats-io/kv";
import { connect } from "@nats-io/transport-node";
import { sqlScenarios } from "../support/sql_scenario.ts";

for (const kind of ["postgres", "mysql"] as const) {
  sqlScenarios(kind)("an encrypted bucket needs its key, and stays with its account", async (fixture, store) => {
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
}

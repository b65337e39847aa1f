import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { adminClientOf } from "../../../support/admin_client.ts";
import { scenario } from "../../../support/scenario.ts";
import type { Json } from "../virtual_jetstream.ts";

const STREAMS = [{ name: "one", subjects: ["one"] }, { name: "many", subjects: ["many", "more"] }];

scenario("sealed streams are restored with their messages and times, and are still sealed", async (fixture) => {
  const [origin, target] = await Promise.all([0, 1].map(async () => {
    const { url } = await fixture.server(["-js"]);
    const connection = await connect({ servers: url });
    fixture.finally(() => connection.close());
    const request = async (subject: string, body: object = {}) =>
      (await connection.request(subject, JSON.stringify(body), { timeout: 60_000 })).json<Json>();
    return { url, request };
  }));
  for (const config of STREAMS) {
    await origin!.request(`$JS.API.STREAM.CREATE.${config.name}`, config);
    await Promise.all([1, 2, 3].map(() => origin!.request(config.name)));
    await origin!.request(`$JS.API.STREAM.UPDATE.${config.name}`, { ...config, sealed: true, max_msgs: 1 });
  }
  await adminClientOf(origin!.url)("backup", `${fixture.folder}/backup`);
  await adminClientOf(target!.url)("restore", `${fixture.folder}/backup`);
  for (const { name } of STREAMS) {
    const [before, after] = await Promise.all(
      [origin!, target!].map(({ request }) => request(`$JS.API.STREAM.INFO.${name}`)),
    );
    assert.deepEqual([after.config, after.state], [before.config, before.state]);
    assert.equal(after.state.messages, 3);
    assert.equal((await target!.request(name)).error.err_code, 10109);
  }
});

/** Sources whose origins are in other accounts. */
import assert from "node:assert/strict";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import { account, accounts, Tenant } from "./support.ts";

/** The accounts that own a work queue `Q`, and the only filter that each exports. */
const FILTERS = new Map([["north", "Q.public"], ["south", "Q.*"]]);

scenario("a stream sources two accounts that each export consumers for one filter", async (fixture) => {
  const exporters = [...FILTERS].map(([name, filter]) =>
    account(
      name,
      "enabled",
      `exports: [{ service: "$JS.API.CONSUMER.CREATE.Q.*.${filter}" }, { service: "$JS.FC.>" }, { stream: "to.${name}.>" }]`,
    )
  );
  const imports = [...FILTERS].flatMap(([name, filter]) => [
    `{ service: { account: ${name}, subject: "$JS.API.CONSUMER.CREATE.Q.*.${filter}" }, to: "${name}.CONSUMER.CREATE.Q.*.${filter}" }`,
    `{ service: { account: ${name}, subject: "$JS.FC.>" } }`,
    `{ stream: { account: ${name}, subject: "to.${name}.>" } }`,
  ]);
  const { server } = await serverInProcess(
    fixture,
    accounts(account("office", "enabled", `imports: [${imports.join(", ")}]`), ...exporters),
  );
  const [office, north, south] = await Promise.all([
    Tenant.connect(fixture, server.url, "office"),
    Tenant.connect(fixture, server.url, "north"),
    Tenant.connect(fixture, server.url, "south"),
  ]);
  for (const [name, tenant] of [["north", north], ["south", south]] as const) {
    await tenant.addStream("Q", { retention: "workqueue" });
    for (const kind of ["private", "public"]) await tenant.request(`Q.${kind}`, `${name} ${kind}`);
  }
  await office.addStream("ALL", {
    sources: [...FILTERS].map(([api, filter]) => (
      { name: "Q", filter_subject: filter, external: { api, deliver: `to.${api}` } }
    )),
  });
  const left = async () => [...await north.payloads("Q"), ...await south.payloads("Q")];
  await eventually(async () => (await left()).length === 1 || undefined, "the acks of both sources");
  assert.deepEqual(await left(), ["north private"]);
  assert.deepEqual((await office.payloads("ALL")).sort(), ["north public", "south private", "south public"]);
});

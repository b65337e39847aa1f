import assert from "node:assert/strict";
import { runAtOnce } from "../../steps.ts";
import { JsonFields } from "../json_fields.ts";
import { readOrigins } from "./sources.ts";

function errorCode(config: object): number | undefined {
  const origins = runAtOnce(readOrigins(new JsonFields(config)));
  return "err_code" in origins ? origins.err_code : undefined;
}

Deno.test("invalid mirrors and sources are refused with nats-server's error codes", () => {
  const overlapping = [{ src: "a.>" }, { src: "a.b" }];
  const source = (more: object) => errorCode({ sources: [{ name: "O", ...more }] });
  assert.equal(source({ filter_subject: "a.*.b/c", external: { api: "$JS.hub.API", deliver: "d" } }), undefined);
  assert.equal(source({ filter_subject: "a..b" }), 10145);
  assert.equal(source({ subject_transforms: overlapping }), 10147);
  assert.equal(source({ external: { api: "$JS.hub.API", deliver: "d\r\nx" } }), 10024);
  assert.equal(source({ external: { api: "$JS.*.API" } }), 10052);
  assert.equal(source({ external: { api: "_STAN.admin" } }), 10052);
  assert.equal(errorCode({ sources: [{ name: "O" }, { name: "O" }] }), 10140);
  assert.equal(errorCode({ mirror: { name: "O" }, first_seq: 5 }), 10143);
  assert.equal(errorCode({ mirror: { name: "O", subject_transforms: overlapping } }), 10152);
});

import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { ApiErrors } from "../../../protocol/jetstream/mod.ts";
import { Predecessors } from "./predecessors.ts";

const metadata = { "_nats.src.stream": "ALL", "_nats.src.domain": "hub" };
const config = { sourcing: true, metadata };

/** The origin lists one consumer per page. */
function fixture(consumers: { name: string; config: object; push_bound?: boolean }[]) {
  const clock = new VirtualClock();
  const [deleted, requests]: [string[], string[]] = [[], []];
  const request = async (subject: string, { offset = 0 }: { offset?: number } = {}) => {
    requests.push(subject);
    consumers = consumers.filter(({ name }) => !subject.endsWith(`DELETE.O.${name}`));
    return { total: consumers.length, consumers: consumers.slice(offset, offset + 1) };
  };
  const origin = { name: "O", external: { api: "$JS.shop.API" } };
  const search = new Predecessors(
    { clock, request, deleted: (name) => deleted.push(name) },
    origin,
    "JS_own",
    metadata,
  );
  return { clock, deleted, requests, search };
}

Deno.test("only an idle consumer of an earlier stream with this name, domain and filter is deleted", async () => {
  const used = { name: "JS_used", config, push_bound: true };
  const { clock, deleted, search } = fixture([
    used,
    { name: "JS_own", config },
    { name: "worker", config },
    { name: "JS_plain", config: { metadata } },
    { name: "JS_filtered", config: { ...config, filter_subject: "a" } },
    { name: "JS_other", config: { ...config, metadata: { ...metadata, "_nats.src.domain": "other" } } },
    { name: "JS_old", config },
  ]);
  search.connected();
  await clock.advance(11_000);
  assert.equal(deleted.length, 0);
  await clock.advance(60_000);
  assert.deepEqual(deleted, ["JS_old"]);
  used.push_bound = false;
  await clock.advance(60_000);
  assert.deepEqual(deleted, ["JS_old", "JS_used"]);
});

Deno.test("a work queue's refusal begins the search, and any other ends it", async () => {
  for (const refusal of [ApiErrors.consumerWorkQueueUnfiltered, ApiErrors.consumerWorkQueueNotUnique]) {
    const { clock, deleted, requests, search } = fixture([{ name: "JS_old", config }]);
    search.refused(refusal);
    await clock.advance(1_000);
    search.refused(ApiErrors.streamNotFound);
    await clock.advance(60_000);
    assert.equal(requests.length, 1);
    search.refused(refusal);
    await clock.advance(60_000);
    assert.deepEqual(deleted, ["JS_old"]);
    requests.length = 0;
    for (let i = 0; i < 2; i++, await clock.advance(1_000)) search.connected();
    assert.equal(requests.length, 1, "a search that has found nothing is not repeated");
  }
});

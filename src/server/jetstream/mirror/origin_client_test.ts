import assert from "node:assert/strict";
import { apiError, originApi } from "../../../../tests/support/jetstream/origin_api.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import type { FurtherReplies } from "../../../ports/message_bus.ts";
import type { StreamSource } from "../../../protocol/jetstream/mod.ts";
import { Nuid } from "../../../protocol/nuid.ts";
import { type ClientDependencies, OriginClient } from "./origin_client.ts";
import { RequestThrottle } from "./request_throttle.ts";

/** Resets a consumer, whose first reply these follow. Returns the reports of a second server, and of a second link. */
async function reportsFor(replies: readonly object[]): Promise<[number, boolean]> {
  const encoded = (reply: object) => new TextEncoder().encode(JSON.stringify(reply));
  let [servers, further] = [0, undefined as FurtherReplies | undefined];
  const request = (_subject: string, _payload: Uint8Array, _timeout: number, listener: FurtherReplies) => {
    further = listener;
    return Promise.resolve({ kind: "reply", payload: encoded({ name: "c", ts: 1 }) });
  };
  const deps = {
    bus: { request },
    clock: new VirtualClock(),
    nuid: new Nuid(new SeededRandom(1)),
    duplicated: () => servers++,
  };
  const client = new OriginClient(deps as unknown as ClientDependencies, { name: "O" }, { name: "c", metadata: {} });
  await client.reset("subject");
  for (const reply of replies) further?.receive(encoded(reply));
  await Promise.resolve();
  return [servers, client.hasTwoLinks];
}

Deno.test("a further consumer shows a second server, an error nothing, and the same reply twice a second link", async () => {
  const second = { name: "c", ts: 2 };
  assert.deepEqual(await reportsFor([{ name: "c", ts: 1 }, second]), [0, true]);
  assert.deepEqual(await reportsFor([second]), [1, false]);
  assert.deepEqual(await reportsFor([{ error: { code: 404 } }]), [0, false]);
  assert.deepEqual(await reportsFor([second, second, { name: "c", ts: 3 }]), [1, true]);
});

function fixture(handlers: Parameters<typeof originApi>[0], more: Partial<StreamSource> = {}) {
  const api = originApi(handlers);
  const [origin, identity] = [{ name: "O", ...more }, { name: "c", metadata: {} }];
  const reports: string[] = [];
  const deps: ClientDependencies = {
    ...api,
    throttle: new RequestThrottle(api.clock, new Set()),
    overdue: ({ description }) => void reports.push(description),
    duplicated: () => void reports.push("duplicated"),
  };
  const wanted = { ...identity, origin, position: 0, wasRestarted: false, inbox: "i", sourcing: true };
  return { ...api, reports, wanted, client: new OriginClient(deps, origin, identity) };
}

Deno.test("at most 8 servers are told apart, and two links are assumed for two minutes", async () => {
  const { client, clock, reports, replyAgain } = fixture({ "CONSUMER.RESET": () => ({ name: "c" }) });
  await client.reset("$JS.API.CONSUMER.RESET.O");
  for (let ts = 0; ts < 10; ts++) replyAgain({ name: "c", ts });
  replyAgain({ name: "c" });
  await clock.advance(119_999);
  assert.deepEqual([reports.length, client.hasTwoLinks], [7, true]);
  await clock.advance(1);
  assert.equal(client.hasTwoLinks, false);
});

Deno.test("the subject with the filter is used while only it has responders", async () => {
  const [plain, filtered] = ["CONSUMER.CREATE", "CONSUMER.CREATE.c.a"];
  const { client, wanted, handlers, requests, asked } = fixture({ "CONSUMER.CREATE.*": () => ({ name: "c" }) }, {
    filter_subject: "a",
  });
  handlers[plain] = () => "no responders";
  for (const expected of [[plain, filtered], [filtered]]) {
    assert.ok("name" in await client.create(wanted));
    assert.deepEqual(asked(), expected);
  }
  await client.create({ ...wanted, name: undefined });
  await client.hold();
  for (const { operation, body } of requests.splice(0)) assert.equal(operation, `${plain}.${body.config?.name}.a`);
  delete handlers["CONSUMER.CREATE.*"];
  const description = "no responders: $JS.API.CONSUMER.CREATE.O or $JS.API.CONSUMER.CREATE.O.c.a";
  assert.deepEqual(await client.create(wanted), { code: 503, err_code: 0, description });
  handlers[plain] = () => ({ name: "c" });
  await client.create({ ...wanted, name: undefined });
  await client.hold();
  assert.deepEqual(requests.slice(2).map(({ body }) => body.config?.name), [undefined, undefined]);
  assert.deepEqual(asked(), [filtered, plain, plain, plain]);
});

Deno.test("a sighting is a consumer's first delivery, and leaves no subscription or timer", async () => {
  const reply = { name: "c", delivered: { stream_seq: 4 }, num_pending: 1 };
  const { client, clock, inboxes, deliver } = fixture({ "CONSUMER.CREATE": () => reply });
  const sight = async (act: () => unknown) => {
    let result: unknown = "open";
    void client.sight(5).then((found) => result = found && [found.before, found.next?.sequence]);
    await clock.settle();
    await act();
    await clock.settle();
    assert.deepEqual([inboxes.size, clock.nextAt], [0, undefined]);
    return result;
  };
  assert.deepEqual(await sight(() => deliver(6, 1, 1n)), [4, 6]);
  assert.equal(await sight(() => deliver(7, 2, 1n)), undefined);
  assert.equal(await sight(() => clock.advance(2_000)), undefined);
  assert.equal(await sight(() => client.abandon()), "open");
  assert.deepEqual(await client.sight("end"), { before: 4 });
  reply.num_pending = 0;
  assert.deepEqual(await client.sight(5), { before: 4 });
});

Deno.test("probes repeat until one is answered or they are cancelled, and reset no consumer", async () => {
  const consumer = { name: "own", deliver_subject: "d" };
  const { client, clock, handlers, requests } = fixture({ "CONSUMER.RESET.own": () => undefined }, { consumer });
  let drained = 0;
  const cancel = client.whenDrained(() => drained++);
  await clock.advance(5_000);
  client.probeNow();
  await clock.advance(25_000);
  cancel();
  client.probeNow();
  await clock.advance(600_000);
  assert.deepEqual(requests.map(({ at }) => at - requests[0]!.at), [0, 5_000, 15_000, 25_000]);
  assert.deepEqual([requests.splice(0)[0]!.body, drained], [{ seq: "probe" }, 0]);
  handlers["CONSUMER.RESET.own"] = () => apiError(1);
  client.whenDrained(() => drained++);
  client.whenDrained(() => drained++)();
  client.probeNow();
  await clock.settle();
  assert.deepEqual([requests.length, drained, clock.nextAt], [3, 1, undefined]);
});

Deno.test("a request is overdue after its time, and fails only after the reply to a probe", async () => {
  const { client, clock, handlers, reports } = fixture({
    "STREAM.INFO": () => undefined,
    "CONSUMER.CREATE": () => undefined,
  });
  const results: unknown[] = [];
  const ask = () => void client.request("$JS.API.STREAM.INFO.O").then(({ error }) => results.push(error));
  ask();
  client.abandon();
  ask();
  await clock.advance(60_000);
  const description = "timeout: $JS.API.STREAM.INFO.O";
  assert.deepEqual([reports, results.length], [[description], 0]);
  handlers["CONSUMER.CREATE"] = () => apiError(1);
  await clock.advance(10_000);
  assert.deepEqual(results, [{ code: 503, err_code: 0, description }]);
});

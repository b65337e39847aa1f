import assert from "node:assert/strict";
import type { ChannelServer, ReplyHead } from "../../protocol/administration.ts";
import { absenceOf, Responders, type ResponderScope } from "./responders.ts";

function other(server: string, state: ChannelServer["state"], ...channels: string[]): ChannelServer {
  return { server, state, channels };
}

/** Each server has one channel with its own name. */
function respond(server: string, ...others: ChannelServer[]): ReplyHead {
  return { server, part: 0, shared: true, servers: [other(server, "serving", server), ...others] };
}

function called(scope: ResponderScope, ...responses: ReplyHead[]): Responders {
  const call = new Responders(scope, 0);
  for (const each of responses) call.add(each, 100);
  return call;
}

const b = other("b", "serving", "bar");
const ids = (call: Responders) => call.missing.map(({ server }) => server);

Deno.test("without any reply there is no deadline", () => {
  assert.equal(called({ wanted: "one" }).waitUntil, Infinity);
  assert.equal(called({ wanted: "those there" }).waitUntil, Infinity);
});

Deno.test("waiting ends at once when one server, or every listed server, has replied", () => {
  assert.equal(called({ wanted: "one" }, respond("a", b)).waitUntil, -Infinity);
  assert.equal(called({ wanted: "all" }, { server: "a", part: 0 }).waitUntil, -Infinity);
  assert.equal(called({ wanted: "all" }, respond("a")).waitUntil, -Infinity);
  const two = called({ wanted: "all" }, respond("a", b), respond("b", other("c", "serving", "baz")));
  assert.deepEqual([ids(two), two.waitUntil], [["c"], Infinity]);
  two.add(respond("c"), 20_000);
  assert.deepEqual([ids(two), two.waitUntil], [[], -Infinity]);
});

Deno.test("for a partial result a serving server is awaited longest, a silent one briefly and a stopped one not at all", () => {
  const until = (state: ChannelServer["state"]) =>
    called({ wanted: "those there" }, respond("a", other("b", state, "bar"))).waitUntil;
  assert.deepEqual([until("serving"), until("silent"), until("stopped")], [4_100, 1_000, -Infinity]);
});

Deno.test("for a complete result a stopped server may come back, and a silent one is awaited until a timeout", () => {
  const until = (state: ChannelServer["state"]) =>
    called({ wanted: "all" }, respond("a", other("b", state, "bar"))).waitUntil;
  assert.deepEqual([until("serving"), until("silent"), until("stopped")], [Infinity, 6_100, Infinity]);
});

Deno.test("servers of an older release list no peers, so silence ends the wait", () => {
  assert.equal(called({ wanted: "all" }, { server: "a", part: 0, shared: true }).waitUntil, 1_000);
});

Deno.test("a restarted server replaces its earlier instance, whether that replied or not", () => {
  const again = { ...respond("b again"), servers: [other("b again", "serving", "bar")] };
  const unseen = called({ wanted: "all" }, respond("a", b));
  unseen.add(again, 5_000);
  assert.deepEqual([ids(unseen), unseen.waitUntil], [[], -Infinity]);
  const seen = called(
    { wanted: "all" },
    { ...respond("b"), servers: [b] },
    respond("a", b, other("c", "serving", "c")),
  );
  seen.add(again, 5_000);
  seen.add(respond("c"), 5_000);
  assert.deepEqual([ids(seen), seen.responses.map(({ server }) => server)], [[], ["a", "b again", "c"]]);
});

Deno.test("several reports about a missing server are merged", () => {
  const call = called(
    { wanted: "all" },
    respond("a", other("x", "silent"), other("x", "serving", "foo"), other("x", "serving", "bar")),
    respond("b", other("x", "stopped", "bar"), other("x", "stopped", "baz")),
    respond("c", other("x", "silent")),
  );
  assert.deepEqual(call.missing, [other("x", "stopped", "foo", "bar", "baz")]);
});

Deno.test("servers without a matching channel and skipped servers do not count", () => {
  const others = [b, other("c", "serving", "old.*"), other("d", "silent")];
  assert.deepEqual(ids(called({ wanted: "all", channels: ["foo", "old.>"] }, respond("a", ...others))), ["c", "d"]);
  const call = called({ wanted: "all", without: ["b", "d"] }, respond("a", ...others), respond("b"));
  assert.deepEqual([ids(call), call.responses.map(({ server }) => server)], [["c"], ["a"]]);
});

Deno.test("a missing server is named with its channels", () => {
  assert.equal(absenceOf(b), "server b with the channels bar does not respond");
  const many = other("c", "stopped", ..."1234567");
  assert.equal(absenceOf(many), "server c with the channels 1, 2, 3, 4, 5, 2 more was stopped");
  assert.match(
    absenceOf(other("d", "silent")),
    /^server d with unknown channels does not accept admin commands: it is a Go server/,
  );
});

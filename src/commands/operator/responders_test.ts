import assert from "node:assert/strict";
import type { AnswerHead, ChannelServer } from "../../protocol/administration.ts";
import { absenceOf, Responders, type ResponderScope } from "./responders.ts";

function other(server: string, state: ChannelServer["state"], ...channels: string[]): ChannelServer {
  return { server, state, channels };
}

/** Each has a channel of its own name. */
function answer(server: string, ...others: ChannelServer[]): AnswerHead {
  return { server, part: 0, shared: true, servers: [other(server, "serving", server), ...others] };
}

function called(scope: ResponderScope, ...answers: AnswerHead[]): Responders {
  const call = new Responders(scope, 0);
  for (const each of answers) call.add(each, 100);
  return call;
}

const b = other("b", "serving", "bar");
const ids = (call: Responders) => call.missing.map(({ server }) => server);

Deno.test("nobody has answered: there is no end", () => {
  assert.equal(called({ wanted: "one" }).waitUntil, Infinity);
  assert.equal(called({ wanted: "those there" }).waitUntil, Infinity);
});

Deno.test("it is over at once when one, or all that are named, have answered", () => {
  assert.equal(called({ wanted: "one" }, answer("a", b)).waitUntil, -Infinity);
  assert.equal(called({ wanted: "all" }, { server: "a", part: 0 }).waitUntil, -Infinity);
  assert.equal(called({ wanted: "all" }, answer("a")).waitUntil, -Infinity);
  const two = called({ wanted: "all" }, answer("a", b), answer("b", other("c", "serving", "baz")));
  assert.deepEqual([ids(two), two.waitUntil], [["c"], Infinity]);
  two.add(answer("c"), 20_000);
  assert.deepEqual([ids(two), two.waitUntil], [[], -Infinity]);
});

Deno.test("where not all are needed one that serves gets some time, a silent one little, a stopped one none", () => {
  const until = (state: ChannelServer["state"]) =>
    called({ wanted: "those there" }, answer("a", other("b", state, "bar"))).waitUntil;
  assert.deepEqual([until("serving"), until("silent"), until("stopped")], [4_100, 1_000, -Infinity]);
});

Deno.test("where all are needed a stopped one may come back, and a silent one is waited for a while", () => {
  const until = (state: ChannelServer["state"]) =>
    called({ wanted: "all" }, answer("a", other("b", state, "bar"))).waitUntil;
  assert.deepEqual([until("serving"), until("silent"), until("stopped")], [Infinity, 6_100, Infinity]);
});

Deno.test("servers of an older release name nobody: silence ends it", () => {
  assert.equal(called({ wanted: "all" }, { server: "a", part: 0, shared: true }).waitUntil, 1_000);
});

Deno.test("a restarted server takes its former self's place, whether that has answered or not", () => {
  const again = { ...answer("b again"), servers: [other("b again", "serving", "bar")] };
  const unseen = called({ wanted: "all" }, answer("a", b));
  unseen.add(again, 5_000);
  assert.deepEqual([ids(unseen), unseen.waitUntil], [[], -Infinity]);
  const seen = called({ wanted: "all" }, { ...answer("b"), servers: [b] }, answer("a", b, other("c", "serving", "c")));
  seen.add(again, 5_000);
  seen.add(answer("c"), 5_000);
  assert.deepEqual([ids(seen), seen.answers.map(({ server }) => server)], [[], ["a", "b again", "c"]]);
});

Deno.test("what several say of a missing one is put together", () => {
  const call = called(
    { wanted: "all" },
    answer("a", other("x", "silent"), other("x", "serving", "foo"), other("x", "serving", "bar")),
    answer("b", other("x", "stopped", "bar"), other("x", "stopped", "baz")),
    answer("c", other("x", "silent")),
  );
  assert.deepEqual(call.missing, [other("x", "stopped", "foo", "bar", "baz")]);
});

Deno.test("servers without any of the channels do not matter, nor do those that are left out", () => {
  const others = [b, other("c", "serving", "old.*"), other("d", "silent")];
  assert.deepEqual(ids(called({ wanted: "all", channels: ["foo", "old.>"] }, answer("a", ...others))), ["c", "d"]);
  const call = called({ wanted: "all", without: ["b", "d"] }, answer("a", ...others), answer("b"));
  assert.deepEqual([ids(call), call.answers.map(({ server }) => server)], [["c"], ["a"]]);
});

Deno.test("a missing server is named with its channels", () => {
  assert.equal(absenceOf(b), "server b with the channels bar does not answer");
  const many = other("c", "stopped", ..."1234567");
  assert.equal(absenceOf(many), "server c with the channels 1, 2, 3, 4, 5, 2 more was stopped");
  assert.match(
    absenceOf(other("d", "silent")),
    /^server d with unknown channels does not accept admin commands: it is a Go server/,
  );
});

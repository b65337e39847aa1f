/** What the status page says before a change, and what it leaves unsaid on a follower. */
import assert from "node:assert/strict";
import { BROKER_STREAM } from "../../protocol/mqtt_names.ts";
import { knownHere } from "./page/status_columns.js";
import { copiesNote, declaredNote, purgeEffect } from "./page/status_effects.js";
import {
  checkAckWait,
  consumerRemovals,
  editFlags,
  keptKeys,
  removals,
  STREAM_EDIT,
  windowNote,
  withFittingWindow,
} from "./page/status_settings.js";

const config = { name: "A", subjects: ["r,x"], retention: "limits", max_msgs: 10, max_age: 0, duplicate_window: 120e9 };

Deno.test("an edit's command has the changed settings, and no flags where nats would do something else", () => {
  const flags = (change: object, before: object = config) =>
    editFlags(STREAM_EDIT, before, withFittingWindow({ ...before, ...change }));
  assert.deepEqual(flags({ description: "d" }), ["--description=d"]);
  assert.deepEqual(flags({ max_age: 5e9 }), ["--max-age=5s", "--dupe-window=5s"]);
  for (const change of [{ subjects: ["a,b"] }, { max_msgs: undefined }, { sealed: true }, { retention: "interest" }]) {
    assert.equal(flags(change), undefined);
  }
  assert.equal(flags({ description: "d" }, { ...config, no_ack: true }), undefined);
});

Deno.test("an editor promises to remove nothing only for the settings that it understands", () => {
  const said = (change: object) => removals(config, { ...config, ...change });
  assert.equal(said({ max_msgs: 11, description: "d" }), "Saving removes no messages.");
  assert.equal(said({ max_msgs: 9 }), "Saving removes all but the newest 9 messages.");
  for (const change of [{ Max_Msgs: 1 }, { retention: "workqueue" }]) {
    assert.match(said(change), /^The page cannot tell/);
  }
  assert.match(consumerRemovals("interest", {}, { filter_subjects: ["a"] }), /narrower filter removes/);
  assert.match(consumerRemovals("limits", {}, { inactive_threshold: 1e9 }), /deleted when it has been unused for 1s/);
});

Deno.test("an editor tells of a value that the server replaces", () => {
  assert.match(windowNote({ ...config, max_age: 5e9 }), /lowered to 5s/);
  assert.equal(windowNote({ ...config, max_age: 120e9 }), "");
  const consumer = { ack_wait: 1e9, backoff: [1e9, 2e9] };
  assert.throws(() => checkAckWait(consumer, { ...consumer, ack_wait: 5e9 }), /"backoff" is the ack wait/);
  for (const backoff of [[5e9], []]) checkAckWait(consumer, { ack_wait: 5e9, backoff });
  assert.deepEqual(keptKeys({ a: 1, b: 1, c: -1 }, { a: 2, b: 2, c: 0 }, { a: 1, b: 2, c: -1 }), ["a"]);
});

Deno.test("a purge says when it takes the whole stream, and how many messages it takes at most", () => {
  const stream = { name: "A", kind: "streams", subjects: ["a.>"], msgs: 48, first: 11, last: 60 };
  for (const filter of ["", ">", "a.>"]) assert.match(purgeEffect(stream, filter, 60), /whole stream: .* 48 messages/);
  assert.match(purgeEffect(stream, "a.*", 60), /every message on a\.\* .* at most 48 messages/);
  assert.match(purgeEffect(stream, "", 12), /every message on all subjects .* at most 2 messages/);
  assert.match(purgeEffect({ ...stream, name: BROKER_STREAM }, "", 12), /sessions, queues, wills and retained/);
});

Deno.test("a dialog names a stream's copies and its declaration", () => {
  assert.match(copiesNote({ copies: ["B", "C"], more_copies: 2 }), /origin of B, C and 2 more/);
  const declared = { consumers: ["c"] };
  const notes = [undefined, "c", "d"].map((consumer) => declaredNote({ declared }, consumer) !== "");
  assert.deepEqual(notes, [true, true, false]);
});

Deno.test("a follower shows what only the leader knows as unknown", () => {
  const rows = [{ state: "delivering", redelivered: 0 }, { state: "offline" }];
  const status = { leader: "here", list: "consumers", rows, states: { delivering: 1, offline: 1 } };
  assert.equal(knownHere(status), status);
  const { rows: [first, second], states } = knownHere({ ...status, leader: "elsewhere" });
  assert.deepEqual([first.state, first.redelivered, second.state], ["unknown_here", undefined, "offline"]);
  assert.deepEqual(states, { offline: 1 });
});

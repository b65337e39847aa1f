import assert from "node:assert/strict";
import { createRequest, deliveryIn, errorIn, historyInInfo, lastInInfo, statusIn, textsIn } from "./mirror_protocol.ts";

Deno.test("a consumer starts after the position, or else where it is configured to", () => {
  const startOf = (position: number, wasRestarted: boolean, more: object) => {
    const request = { inbox: "i", name: undefined, sourcing: false, metadata: {}, roundTrip: 0 };
    const { config } = createRequest({ ...request, origin: { name: "O", ...more }, position, wasRestarted });
    return [config.deliver_policy, config.opt_start_seq ?? config.opt_start_time];
  };
  assert.deepEqual(startOf(1, false, { opt_start_seq: 7 }), ["by_start_sequence", 2]);
  assert.deepEqual(startOf(0, false, { opt_start_seq: 7 }), ["by_start_sequence", 7]);
  assert.deepEqual(startOf(0, true, { opt_start_seq: 7 }), ["all", undefined]);
  assert.deepEqual(startOf(0, true, { opt_start_time: "t" }), ["by_start_time", "t"]);
});

Deno.test("a request has either one filter or a list", () => {
  const filtersOf = (...sources: string[]) => {
    const origin = { name: "O", subject_transforms: sources.map((src) => ({ src, dest: "" })) };
    const request = { inbox: "i", name: "c", sourcing: true, metadata: {}, roundTrip: 0, position: 0 };
    const { config } = createRequest({ ...request, origin, wasRestarted: false });
    return [config.filter_subject, config.filter_subjects];
  };
  assert.deepEqual([filtersOf(), filtersOf(""), filtersOf("a", "b")], [
    [undefined, undefined],
    [">", undefined],
    [undefined, ["a", "b"]],
  ]);
});

Deno.test("fields of the wrong type in a reply count as absent", () => {
  for (const error of [null, "text", { code: -1, err_code: 1.5, description: "" }]) {
    assert.deepEqual(errorIn({ error }), { code: 500, err_code: 0, description: "refused" });
  }
  assert.deepEqual([textsIn(["a", "", 1]), textsIn("a")], [["a"], []]);
  assert.deepEqual([lastInInfo({}), lastInInfo({ state: 1 }), historyInInfo({})], [undefined, 0, undefined]);
});

Deno.test("stream info shows where a stream began, unless newer messages replace older ones", () => {
  const state = { first_seq: 4, first_ts: "1970-01-01T00:00:01Z", messages: 1 };
  const of = (config: object, more = {}) =>
    historyInInfo({ created: "1970-01-01T00:00:02Z", config, state: { ...state, ...more } })!;
  assert.deepEqual(of({ first_seq: 3 }), { since: 1_000_000_000n, created: 2_000_000_000n, first: 4, begin: 3 });
  assert.equal(of({}, { messages: 0 }).since, 2_000_000_000n);
  for (const config of [{ max_msgs_per_subject: 1 }, { allow_rollup_hdrs: true }, { mirror: { name: "M" } }]) {
    assert.equal(of(config).begin, 0);
  }
});

Deno.test("both forms of an ack subject are read, and a status names only a flow control subject", () => {
  const info = { stream: "O", consumer: "c", sequence: 2, number: 3, time: 4n, pending: 5 };
  for (const rest of ["O.c.1.2.3.4.5", "hub.account.O.c.1.2.3.4.5", "hub.account.O.c.1.2.3.4.5.more"]) {
    assert.deepEqual(deliveryIn(`$JS.ACK.${rest}`), info);
  }
  for (const rest of ["2.3.4", "2.x.4.5", `${2 ** 53}.3.4.5`]) {
    assert.equal(deliveryIn(`$JS.ACK.O.c.1.${rest}`), undefined);
  }
  const headers = "NATS/1.0 100\r\nNats-Last-Consumer: 1\r\nNats-Last-Stream: 2\r\n\r\n";
  assert.deepEqual(statusIn(headers, "$JS.FC.O.c.1@inbox"), {
    code: 100,
    lastNumber: 1,
    lastSequence: 2,
    flowSubject: "$JS.FC.O.c.1",
  });
  assert.deepEqual(Object.values(statusIn("", "other")), [0, undefined, undefined, undefined]);
});

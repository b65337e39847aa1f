import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { type ApiBody, apiError, type ApiReply, originApi } from "../../../../tests/support/jetstream/origin_api.ts";
import type { StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import type { StoredCopies } from "./copy_evidence.ts";
import { NOT_FLOW_CONTROLLED, OriginApi } from "./mirror_origin.ts";
import { RequestThrottle } from "./request_throttle.ts";

const at = (second: number) => new Date(second * 1_000).toISOString();
/** The origin was created in second 1, and each message is from the second of its sequence. */
const PROGRESS: CopyProgress = {
  ...{ position: 5, time: 5e6, atPosition: { time: 5e6, kind: "exact" } },
  ...{ created: 1e6, identity: 0, wasRestarted: false },
};
const DURABLE = { ack_policy: "flow_control" };
const OWN = { consumer: { name: "own", deliver_subject: "d" } };

/** An origin that holds these sequences. Its consumers are ephemeral. */
function fixture(held: number[], more: Partial<StreamSource> = {}) {
  const world = { retention: "limits", copies: new Map() as StoredCopies | undefined, delay: 0 };
  const state = { first_seq: held[0], last_seq: held.at(-1), messages: held.length, first_ts: at(held[0] ?? 0) };
  const api = originApi({
    "STREAM.INFO": () => ({ created: at(1), config: { retention: world.retention }, state }),
    "CONSUMER.CREATE": ({ config }) => ({ name: "c-1", config }),
    "CONSUMER.DELETE.*": () => ({}),
    "STREAM.MSG.GET": ({ seq = 0, next_by_subj: next }) => {
      const found = held.find((each) => next === undefined ? each === seq : each >= seq);
      if (found === undefined) return apiError(10037, 404);
      return { message: { seq: found, time: at(found + world.delay), subject: "o", data: btoa("data") } };
    },
  });
  const deps = {
    ...api,
    ...{ throttle: new RequestThrottle(api.clock, new Set()), overdue() {}, duplicated() {}, replaced() {} },
    sink: { isMirror: false, findCopies: async () => world.copies },
  };
  const origin = new OriginApi(deps, { name: "O", ...more }, { name: "c", metadata: { "_nats.src.domain": "hub" } });
  const outcome = async (changes: Partial<CopyProgress> = {}) => {
    const result = await origin.connect({ ...PROGRESS, ...changes });
    if ("err_code" in result) return result.err_code;
    const { continuation: next } = result;
    if (next.kind !== "read") return next.kind;
    return next.isVerified ? "verified" : next.warns ? "warns" : "unproven";
  };
  return { ...api, world, origin, outcome };
}

const copyOf = (sequence: number, data: string) =>
  new Map([[sequence, { time: sequence * 1e6, subject: "o", checksum: crc32(data) }]]);

Deno.test("an origin that begins at the position is compared, and one that begins after it is not", async () => {
  const outcomes = [];
  for (const held of [[6], [5, 6], [5], [4]]) {
    const { world, outcome } = fixture(held);
    outcomes.push(await outcome());
    world.delay = 9;
    outcomes.push(await outcome());
  }
  assert.deepEqual(outcomes, ["verified", "verified", "verified", "stop", "verified", "stop", "stop", "stop"]);
});

Deno.test("the content of a message counts, also of the last one before a deleted position", async () => {
  for (const [held, sequence] of [[[5], 5], [[2, 3, 7], 3]] as const) {
    const { world, outcome } = fixture([...held]);
    const outcomes = [];
    for (world.copies of [copyOf(sequence, "data"), copyOf(sequence, "other"), undefined]) {
      outcomes.push(await outcome());
    }
    assert.deepEqual(outcomes, ["verified", "stop", "warns"]);
  }
  const { world, outcome } = fixture([3, 7], { opt_start_seq: 4 });
  world.copies = copyOf(3, "other");
  assert.deepEqual([await outcome(), await outcome({ wasRestarted: true })], ["verified", "stop"]);
});

Deno.test("a new copy checks nothing, and a reply that describes the stream saves the lookups", async () => {
  const { handlers, outcome, asked } = fixture([5]);
  assert.deepEqual([await outcome({ position: 0 }), asked()], ["verified", ["CONSUMER.CREATE", "STREAM.INFO"]]);
  for (const [second, expected] of [[5, "verified"], [9, "stop"]] as const) {
    const stream_history = { since: at(1), created: at(1), first_seq: 1, last_seq: 9, previous_ts: at(second) };
    handlers["CONSUMER.CREATE"] = ({ config }) => ({ name: "c-1", config, stream_history });
    assert.deepEqual([await outcome(), asked()], [expected, ["STREAM.INFO", "CONSUMER.CREATE"]]);
  }
});

Deno.test("a passing error is returned, and a denied lookup is replaced by a consumer", async () => {
  for (const operation of ["STREAM.INFO", "STREAM.MSG.GET"]) {
    const { handlers, outcome } = fixture([5]);
    handlers[operation] = () => apiError(10008, 503);
    assert.equal(await outcome(), 10008);
  }
  const cases = [[5, 1, "verified"], [6, 1, "warns"], [5, 2, "warns"]] as const;
  for (const [sequence, number, expected] of cases) {
    const { handlers, clock, deliver, outcome } = fixture([1, 6]);
    delete handlers["STREAM.MSG.GET"];
    handlers["CONSUMER.CREATE"] = ({ config }) => ({ name: "c-1", config, num_pending: 1 });
    const result = outcome();
    await clock.settle();
    deliver(sequence, number, 5_000_000_000n);
    assert.equal(await result, expected);
  }
});

Deno.test("the request for a consumer falls back to what the origin supports", async () => {
  const requested = async (retention: string, reply: (config: NonNullable<ApiBody["config"]>) => ApiReply) => {
    const { world, handlers, requests, outcome } = fixture([6]);
    world.retention = retention;
    handlers["CONSUMER.CREATE"] = ({ config = {} }) => reply(config) ?? { name: "c-1", config };
    await outcome();
    return requests.filter(({ operation }) => operation.startsWith("CONSUMER")).map(({ operation, body: { config } }) =>
      config === undefined
        ? operation
        : `${config.name ?? "-"} ${config.opt_start_seq ?? 1} ${config.sourcing ?? false}`
    );
  };
  const [durable, named, unnamed] = ["c 1 true", "c 6 true", "- 6 true"];
  assert.deepEqual(await requested("limits", () => undefined), [named]);
  assert.deepEqual(await requested("workqueue", () => ({ name: "c", config: DURABLE })), [durable]);
  assert.deepEqual(await requested("workqueue", () => apiError(10059)), [durable]);
  assert.deepEqual(await requested("workqueue", () => undefined), [durable, named]);
  assert.deepEqual(await requested("workqueue", (config) => ({ name: "c", config })), [
    durable,
    "CONSUMER.DELETE.c",
    named,
  ]);
  assert.deepEqual(await requested("workqueue", () => apiError(10025)), [durable, named, "- 6 false"]);
  for (const code of [10013, 10148]) {
    assert.deepEqual(await requested("interest", () => apiError(code)), [durable, named, unnamed]);
  }
  assert.deepEqual(await requested("limits", () => ({ name: "c", delivered: { consumer_seq: 1 } })), [named, unnamed]);
});

Deno.test("the user's consumer is reset only if it takes flow control replies as acks", async () => {
  const { handlers, origin, outcome, asked } = fixture([5], OWN);
  handlers["CONSUMER.RESET.own"] = () => ({ name: "own" });
  assert.equal(await origin.connect(PROGRESS), NOT_FLOW_CONTROLLED);
  assert.deepEqual(asked(), ["CONSUMER.INFO.own", "CONSUMER.RESET.own"]);
  handlers["CONSUMER.INFO.own"] = () => ({ name: "own" });
  assert.deepEqual([await origin.connect(PROGRESS), asked()], [NOT_FLOW_CONTROLLED, ["CONSUMER.INFO.own"]]);
  let stream_seq = 4;
  handlers["CONSUMER.INFO.own"] = handlers["CONSUMER.RESET.own"] = () => ({
    ...{ name: "own", config: DURABLE, delivered: { stream_seq } },
  });
  assert.equal(await outcome(), "verified");
  stream_seq = 5;
  assert.equal(await outcome(), "unproven");
  stream_seq = 4;
  for (const denied of ["STREAM.MSG.GET", "STREAM.INFO"]) {
    delete handlers[denied];
    assert.equal(await outcome(), "unproven");
  }
  assert.ok(!asked().includes("CONSUMER.CREATE"));
  handlers["CONSUMER.RESET.own"] = () => apiError(10014);
  assert.equal(await outcome(), 10014);
});

Deno.test("a holder retains the messages of a discarded consumer until the next one exists", async () => {
  const { handlers, origin, outcome, asked } = fixture([6]);
  assert.deepEqual([await origin.discardConsumer(), asked()], [true, ["CONSUMER.CREATE", "CONSUMER.DELETE.c"]]);
  await outcome();
  await outcome();
  assert.deepEqual(asked().filter((each) => each.includes("DELETE")), ["CONSUMER.DELETE.c-1"]);
  handlers["CONSUMER.CREATE"] = () => apiError(10099);
  assert.deepEqual([await origin.discardConsumer(), asked().length], [true, 2]);
  delete handlers["CONSUMER.CREATE"];
  assert.deepEqual([await origin.discardConsumer(), asked().length], [false, 1]);
});

Deno.test("a durable consumer, or a work queue's refusal, begins the search for predecessors", async () => {
  for (const reply of [{ name: "c", config: DURABLE }, apiError(10099), { name: "c-1" }]) {
    const { handlers, outcome, asked } = fixture([6], { external: { api: "$JS.shop.API" } });
    handlers["CONSUMER.CREATE"] = () => reply;
    await outcome();
    assert.equal(asked().includes("CONSUMER.LIST"), Object.values(reply)[0] !== "c-1");
  }
});

Deno.test("without the info, a temporary consumer shows whether an early start would empty a work queue", async () => {
  for (const [temporary, expected] of [[apiError(10098), "stop"], [{ name: "t" }, "verified"]] as const) {
    const { handlers, outcome } = fixture([], { opt_start_seq: 3 });
    const stream_history = { since: at(1), first_seq: 6, last_seq: 9 };
    handlers["CONSUMER.CREATE"] = ({ config }) =>
      config?.headers_only ? temporary : { name: "c", config: DURABLE, stream_history };
    delete handlers["STREAM.INFO"];
    assert.equal(await outcome(), expected);
  }
});

Deno.test("the next sequence is the first of any filter", async () => {
  const { handlers, origin } = fixture([], { subject_transforms: [..."abc"].map((src) => ({ src, dest: "" })) });
  assert.equal(await origin.nextSequence(1), Infinity);
  handlers["STREAM.MSG.GET"] = ({ next_by_subj }) => ({ message: { seq: next_by_subj === "b" ? 2 : 3 } });
  assert.equal(await origin.nextSequence(1), 2);
  handlers["STREAM.MSG.GET"] = () => apiError(1);
  assert.deepEqual(await origin.nextSequence(1), { code: 400, err_code: 1, description: "no" });
});

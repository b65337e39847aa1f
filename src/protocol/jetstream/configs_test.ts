import assert from "node:assert/strict";
import type { ApiError } from "./api_error.ts";
import { refusalToChangeConsumer } from "./consumers/consumer_config.ts";
import { readConsumerConfig } from "./consumers/consumer_request.ts";
import { isSameStream, shownStreamConfig } from "./shown_config.ts";
import { channelOf, type StreamConfig } from "./streams/stream_config.ts";
import { readStreamConfig } from "./streams/stream_request.ts";
import { refusalToChange, settingOfNewerRelease } from "./streams/stream_update.ts";

const ALONE = { replicas: 1 };

function stream(request: unknown): StreamConfig {
  const config = readStreamConfig(request, ALONE);
  assert.ok(!("err_code" in config), JSON.stringify(config));
  return config;
}

function refusal(response: ApiError | object | undefined): string {
  assert.ok(response !== undefined && "err_code" in response, JSON.stringify(response));
  const { err_code, description } = response as ApiError;
  return `${err_code} ${description}`;
}

Deno.test("a stream without subjects has its own name as the only one, and nats-server's defaults", () => {
  const { subjects, max_msgs, duplicate_window, storage, num_replicas } = stream({ name: "orders", metadata: {} });
  assert.deepEqual([subjects, max_msgs, duplicate_window, storage, num_replicas], [
    ["orders"],
    -1,
    120_000_000_000,
    "file",
    1,
  ]);
});

Deno.test("unsupported stream options are refused by name", () => {
  const refused = (request: object) => refusal(readStreamConfig({ name: "a", ...request }, ALONE));
  assert.match(refused({ retention: "some" }), /^10025 .*"retention"/);
  assert.match(refused({ mirror: { name: "b", domains: "c" } }), /^10052 .*"domains"/);
  const rule = { src: "a.*", dest: "b.$2" };
  assert.match(refused({ mirror: { name: "b", subject_transforms: [rule] } }), /^(10052|10154) .*index out of range/);
  assert.match(refused({ subject_transform: rule }), /^10156 stream transform: .*index out of range/);
  assert.match(refused({ mirror: { name: "b" }, sources: [{ name: "c" }] }), /^10031 /);
  assert.match(refused({ mirror: { name: "b" }, subjects: ["a"] }), /^10034 /);
  assert.match(refused({ subjects: ["a.*", "a.*"] }), /^10052 duplicate subjects/);
  assert.match(refused({ subjects: ["a.*.c", "a.b.*"] }), /^10052 subject "a\.\*\.c" overlaps with "a\.b\.\*"/);
  assert.match(refused({ subjects: ["a.x", "b.x", "b.*", "a.*", "a.>"] }), /subject "a\.x" overlaps with "a\.\*"/);
  assert.match(refused({ subjects: ["a.x", "$SYS.x", "a.*"] }), /subject "a\.x" overlaps/);
  assert.match(refused({ subjects: ["$SYS.x", "a.x", "a.*"] }), /overlap with system api/);
  assert.match(refused({ subjects: ["a.>.b"] }), /^10052 invalid subject/);
  assert.match(refused({ subjects: [">"] }), /^10052 capturing all subjects requires no-ack/);
  assert.match(refused({ discard_new_per_subject: true }), /^10052 .*requires discard new policy/);
  assert.match(refused({ deny_purge: true, allow_rollup_hdrs: true }), /^10052 roll-ups require/);
  assert.match(refused({ num_replicas: 3 }), /^10074 /);
  assert.match(refused({ name: "a.b" }), /^10052 stream name is required/);
  assert.match(refused({ max_age: 1 }), /^10052 max age needs to be >= 100ms/);
  assert.match(refused({ subjects: ["$JS.API.x"] }), /^10052 subjects that overlap with jetstream api/);
  assert.match(refused({ max_msgs: "7" }), /^10025 invalid JSON: the value of "max_msgs"/);
  assert.match(refused({ first_seq: 1e30 }), /^10025 .*"first_seq"/);
  assert.match(refused({ first_seq: 2 ** 53 }), /^10052 first sequence is too large/);
  assert.match(refused({ republish: { src: "a" } }), /^10052 .*republish needs a "dest"/);
  assert.match(refused({ subject_transform: { src: "a" } }), /^10052 .*transform needs a "dest"/);
  assert.match(refused({ subject_transform: { src: "a b", dest: "c" } }), /^10155 /);
  assert.match(refused({ subject_transform: { src: "a", dest: "c\r\nd" } }), /^10156 /);
  assert.match(refused({ subject_transform: { src: "a", dest: "c.$1" } }), /^10156 /);
  assert.match(refused({ republish: { src: ">", dest: ">" } }), /^10052 .*forms a cycle/);
  assert.match(refused({ republish: { src: ">", dest: "_STAN.admin.>" } }), /^10052 .*reserved subject/);
  assert.match(refused({ subjects: ["_STAN.raft.>"], no_ack: true }), /^10052 .*reserved/);
  assert.match(refused({ subjects: ["*.x"] }), /^10052 .*require no-ack/);
  assert.match(refused({ subjects: Array.from({ length: 10_001 }, (_, i) => `s.${i}`) }), /maximum allowed is 10000/);
  assert.match(refused({ metadata: { a: "é".repeat(65_536) } }), /^10052 stream metadata exceeds/);
  assert.match(refused({ name: "a/b" }), /^10128 /);
  assert.match(refused({ persist_mode: "later" }), /^10025 /);
  assert.match(refused({ pedantic: true, max_msgs: -2 }), /^10157 .*max_msgs/);
  assert.match(refused({ pedantic: true, allow_msg_schedules: true }), /^10052 .*roll-ups are disabled/);
  const markers = { subject_delete_marker_ttl: 1e9, allow_msg_ttl: true, allow_rollup_hdrs: true };
  assert.match(refused({ pedantic: true, ...markers, deny_purge: true }), /^10052 .*purge permission/);
  const origin = { name: "o", filter_subject: "a", subject_transforms: [{ src: "a", dest: "b" }] };
  assert.match(refused({ sources: [origin] }), /^10144 source with/);
  assert.match(refused({ mirror: origin }), /^10150 mirror with/);
  assert.match(refused({ extra: [null, { a: 1 }] }), /^10052 .*"extra"/);
});

Deno.test("settings that nats-server accepts are accepted, but not while a cluster has an older node", () => {
  const requests = [
    { subjects: ["orders/eu"] },
    { subjects: ["a*b.c>"] },
    { subjects: ["$JS.EVENT.ADVISORY.>"] },
    { subjects: [">"], no_ack: true },
    { subjects: ["a.*.*"], republish: { src: "a.*.*", dest: "b.{{ wildcard(1) }}" } },
    { subjects: ["a.*"], subject_transform: { src: "a.*", dest: "b.{{partition(4)}}" } },
  ];
  for (const request of requests) assert.ok(settingOfNewerRelease(stream({ name: "a", ...request }), undefined));
  const usual = { name: "a", subjects: ["$SYS.ACCOUNT.>"], pedantic: true, persist_mode: "default" };
  assert.equal(settingOfNewerRelease(stream(usual), undefined), undefined);
});

Deno.test("an existing stream keeps subjects that a new one could not have", () => {
  const present = { ...stream({ name: "a" }), subjects: ["*.x"] };
  assert.ok(!("err_code" in readStreamConfig({ name: "a", subjects: ["*.x"], max_msgs: 1 }, { ...ALONE, present })));
});

Deno.test("a shown configuration is the same stream when it is sent back", () => {
  const config = stream({ name: "a", compression: "s2", max_bytes: 2 ** 63, metadata: { b: "1", a: "2" } });
  const shown = JSON.parse(JSON.stringify(shownStreamConfig(config)));
  assert.equal(shown.compression, "s2");
  assert.ok(BigInt(JSON.stringify(shown.max_bytes)) < 2n ** 63n);
  assert.ok(isSameStream(config, stream(shown)));
  assert.ok(!isSameStream(config, stream({ ...shown, metadata: { a: "2" } })));
});

Deno.test("a stream on one literal subject is the channel of that name; others are indexed streams", () => {
  const place = (request: object) => channelOf(stream({ name: "s", ...request }));
  assert.equal(place({ subjects: ["orders.new"], max_msgs_per_subject: 3 }), "orders.new");
  for (
    const request of [
      { subjects: ["a", "b"] },
      { subjects: ["a.*"] },
      { subjects: ["a/b"] },
      { subjects: ["$JS.EVENT.a"] },
      { discard: "new" },
      { allow_rollup_hdrs: true },
    ]
  ) {
    assert.equal(place(request), "$JS.s");
  }
});

Deno.test("a refusal of too many replicas names the number of voters, even in a cluster of one", () => {
  const refused = (surroundings: Parameters<typeof readStreamConfig>[1]) =>
    refusal(readStreamConfig({ name: "a", num_replicas: 3 }, surroundings));
  assert.match(refused({ replicas: 1 }), /not supported in non-clustered mode/);
  assert.match(refused({ replicas: 1, isClustered: true }), /^10005 .*more than 1 voting/);
  assert.match(refused({ replicas: 2, isClustered: true }), /^10005 .*more than 2 voting/);
});

Deno.test("forbidden stream updates are refused", () => {
  const present = stream({ name: "a", deny_purge: true });
  assert.equal(refusalToChange(present, stream({ name: "a", deny_purge: true, max_msgs: 3 })), undefined);
  assert.match(refusal(refusalToChange(present, stream({ name: "a" }))), /cancel deny purge/);
  assert.match(refusal(refusalToChange(present, stream({ name: "a", retention: "workqueue" }))), /retention/);
  const mirror = stream({ name: "a", mirror: { name: "b" } });
  assert.equal(refusalToChange(mirror, stream({ name: "a", retention: "interest", max_consumers: 1 })), undefined);
  assert.match(refusal(refusalToChange(stream({ name: "a" }), mirror)), /^10055 /);
});

Deno.test("consumers get nats-server's defaults for their kind", () => {
  const config = stream({ name: "a" });
  const pull = readConsumerConfig({ durable_name: "c", ack_policy: "explicit" }, config);
  assert.deepEqual(pull, {
    durable_name: "c",
    deliver_policy: "all",
    ack_policy: "explicit",
    max_deliver: -1,
    replay_policy: "instant",
    num_replicas: 0,
    ack_wait: 30_000_000_000,
    max_ack_pending: 1000,
    max_waiting: 512,
  });
  const push = readConsumerConfig({ deliver_subject: "x", ack_policy: "none" }, config);
  assert.deepEqual(["max_waiting" in push, "ack_wait" in push], [false, false]);
});

Deno.test("a consumer with backoff may redeliver without limit, or once per backoff step", () => {
  for (const most of [undefined, -1, 2]) {
    const config = readConsumerConfig({ name: "c", backoff: [1, 2], max_deliver: most ?? null }, stream({ name: "a" }));
    assert.ok(!("err_code" in config), JSON.stringify(config));
    assert.deepEqual([config.backoff, config.max_deliver], [[1, 2], most ?? -1]);
  }
});

Deno.test("invalid consumers are refused as in nats-server", () => {
  const config = stream({ name: "a" });
  const refused = (request: object) => refusal(readConsumerConfig(request, config)).slice(0, 5);
  assert.equal(refused({ idle_heartbeat: 1_000_000_000 }), "10088");
  assert.equal(refused({ deliver_subject: "x", flow_control: true }), "10108");
  assert.equal(refused({ deliver_subject: "x.*" }), "10079");
  assert.equal(refused({ deliver_subject: "a" }), "10081");
  assert.equal(refused({ filter_subject: "b..c" }), "10052");
  assert.equal(refused({ filter_subjects: ["a", "b c"] }), "10052");
  assert.equal(refused({ backoff: [1, 2], max_deliver: 1 }), "10116");
  assert.equal(refused({ deliver_policy: "by_start_sequence" }), "10094");
  assert.equal(refused({ opt_start_seq: 3 }), "10094");
  assert.equal(refused({ durable_name: "a", name: "b" }), "10132");
  assert.equal(refused({ sample_freq: "x" }), "10095");
  assert.equal(refused({ rate_limit_bps: 1 }), "10086");
  assert.equal(refused({ ack_wait: -1 }), "10183");
  assert.equal(refused({ backoff: [1, -1] }), "10184");
  assert.equal(refused({ deliver_subject: "_STAN.admin.c.channel.rm" }), "10112");
  assert.equal(refused({ deliver_subject: "x", deliver_group: "a\r\nb" }), "10012");
  assert.equal(refused({ filter_subjects: ["a.b", "a.*"] }), "10138");
  assert.ok(!("err_code" in readConsumerConfig({ filter_subjects: ["a.*", "*.b", "c/d"] }, config)));
  for (const time of ["2000", "2024-02-30T00:00:00Z", "2024-01-01T24:00:00Z"]) {
    assert.equal(refused({ deliver_policy: "by_start_time", opt_start_time: time }), "10025");
  }
  assert.equal(refused({ priority_groups: ["a"] }), "10196");
  const overflow = { priority_policy: "overflow", priority_groups: ["a"] };
  assert.equal(refused({ ...overflow, priority_policy: "other" }), "10025");
  assert.equal(refused({ ...overflow, priority_groups: [] }), "10159");
  assert.equal(refused({ ...overflow, priority_groups: [""] }), "10161");
  assert.equal(refused({ ...overflow, priority_groups: ["a.b"] }), "10162");
  assert.equal(refused({ ...overflow, priority_groups: ["a", "b"] }), "10012");
  assert.equal(refused({ ...overflow, deliver_subject: "x" }), "10178");
});

Deno.test("forbidden consumer updates are refused", () => {
  const config = stream({ name: "a" });
  const read = (request: object) => {
    const consumer = readConsumerConfig(request, config);
    assert.ok(!("err_code" in consumer));
    return consumer;
  };
  const present = read({ ack_policy: "explicit" });
  assert.equal(refusalToChangeConsumer(present, read({ ack_policy: "explicit", max_deliver: 3 })), undefined);
  const since = (time: string) => read({ deliver_policy: "by_start_time", opt_start_time: time });
  assert.equal(refusalToChangeConsumer(since("2024-01-01T01:00:00+01:00"), since("2024-01-01T00:00:00.0Z")), undefined);
  assert.match(refusal(refusalToChangeConsumer(present, read({ ack_policy: "all" }))), /ack policy can not be updated/);
  assert.match(
    refusal(refusalToChangeConsumer(present, read({ ack_policy: "explicit", deliver_subject: "x" }))),
    /pull consumer to push/,
  );
});

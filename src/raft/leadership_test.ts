import assert from "node:assert/strict";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { Leadership } from "./leadership.ts";

/** A leader in term 1. Its replica and its core record their calls with the time. */
function setUp(overrides: object = {}) {
  const [clock, calls] = [new VirtualClock(), [] as string[]];
  const record = <T>(name: string, result?: T) => (value: unknown = "") => (
    calls.push(`${clock.now()} ${name} ${value}`.trim()), result
  );
  const raft = {
    ...{ role: "leader", term: 1, skipsPublishes: false, wasHandedOver: false, yield: () => false },
    prepareTransfer: (target: string) => target === "c",
    transfer: record("transfer", { kind: "started" }),
  };
  const node = { raft, mayServe: true, update: (run: (core: object) => unknown) => run(raft) };
  const time = { isCurrent: true, surveyQuorum: () => Promise.resolve(calls.push("survey") > 2) };
  const replica = { lead: record("lead"), follow: record("follow"), spare: record("spare"), attend: record("attend") };
  const leadership = new Leadership({
    ...{ clock, proposals: { abandon: () => calls.push("abandon") }, inheritance: { stepDown() {} }, follow() {} },
    running: () => ({ node, time, membershipService: { serve: record("serve") } }),
    replica: () => replica,
    stopped: () => false,
    replies: (id: string) => new Promise((resolve) => clock.wakeAt(clock.now() + 10, () => resolve(id !== "x"))),
    failed: assert.ifError,
    ...overrides,
  } as never);
  const after = async (time: number) => (await clock.advance(time), calls.splice(0));
  return { clock, raft, time, replica, leadership, record, after };
}

Deno.test("a new leader serves once per term, after it has heard the clocks, and stops before its proposals fail", async () => {
  const { time, leadership, after } = setUp();
  time.isCurrent = false;
  leadership.turned(false);
  assert.equal(leadership.mayServe, false);
  for (let i = 0; i < 2; i++) leadership.turned(true);
  assert.deepEqual([await after(0), leadership.mayServe], [["0 serve true", "survey", "survey", "0 lead true"], true]);
  for (const term of [1, 2]) leadership.roleChange({ role: "leader", term, leader: "a" });
  leadership.roleChange({ role: "follower", term: 2, leader: "b" });
  const ended = ["0 attend true", "0 follow", "0 serve false", "abandon"];
  assert.deepEqual(await after(0), ["0 attend true", ...ended, "0 attend false", "abandon"]);
});

Deno.test("a leader that yields in vain serves after 250 ms", async () => {
  const { raft, leadership, after } = setUp();
  Object.assign(raft, { yield: () => true, wasHandedOver: true });
  leadership.turned(true);
  assert.deepEqual(await after(1000), ["0 serve true", "250 lead false"]);
});

Deno.test("a follower skips publishes five seconds after it may, and buffers again at once", async () => {
  const { raft, leadership, after } = setUp();
  const turn = (skipsPublishes: boolean, time: number) => {
    raft.skipsPublishes = skipsPublishes;
    leadership.turned(false);
    return after(time);
  };
  assert.deepEqual([await turn(true, 4999), await turn(true, 1), await turn(true, 1)], [[], [], ["5000 spare true"]]);
  assert.deepEqual([await turn(true, 0), await turn(false, 0), await turn(true, 0)], [[], ["5001 spare false"], []]);
});

Deno.test("a transfer needs a target that replies and has buffered, and ends with the change or after two seconds", async () => {
  const cases = [[undefined, "0 transfer,2000 end"], ["b", "10 transfer b,2010 end"], ["x", "10 end"]] as const;
  for (const [target, expected] of [...cases, ["c", "270 transfer c,2270 end"]]) {
    const { leadership, record, after } = setUp();
    assert.equal(leadership.handOver(target), leadership.handOver("other"));
    void leadership.handOver().then(record("end"));
    assert.equal((await after(3000)).join(), expected);
  }
  const { clock, leadership } = setUp();
  const handedOver = leadership.handOver();
  leadership.roleChange({ role: "follower", term: 2, leader: "" });
  await handedOver;
  assert.equal(clock.nextAt, undefined);
});

Deno.test("a leader that is deposed before it has heard the clocks does not serve", async () => {
  const { time, leadership, after } = setUp();
  Object.assign(time, { isCurrent: false, surveyQuorum: () => Promise.resolve(void leadership.end()) });
  leadership.turned(true);
  assert.deepEqual(await after(0), ["0 serve true", "0 follow", "0 serve false", "abandon"]);
});

Deno.test("a replica that cannot lead fails the node", async () => {
  const errors: unknown[] = [];
  const { replica, leadership, after } = setUp({ failed: (error: unknown) => errors.push(error) });
  Object.assign(replica, { lead: () => Promise.reject("broken") });
  leadership.turned(true);
  await after(0);
  assert.deepEqual(errors, ["broken"]);
});

Deno.test("a leader serves only after a pending import, which ends when it steps down", async () => {
  for (const isImported of [true, false]) {
    const seen = { steps: 0, isOver: () => true };
    const inheritance = {
      isOpen: true,
      stepDown: () => seen.steps++,
      complete: ({ isOver }: typeof seen) => (seen.isOver = isOver, Promise.resolve(isImported)),
    };
    const { leadership, after } = setUp({ inheritance, network: {}, follow: () => seen.steps++ });
    leadership.turned(true);
    assert.deepEqual([(await after(0)).includes("0 lead true"), seen.isOver()], [isImported, false]);
    leadership.end();
    assert.deepEqual([seen.steps, seen.isOver()], [2, true]);
  }
});

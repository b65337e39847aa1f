import assert from "node:assert/strict";
import { apiError, originApi } from "../../../../tests/support/jetstream/origin_api.ts";
import type { StreamSource } from "../../../protocol/jetstream/mod.ts";
import type { CopyProgress } from "../../../streaming/mod.ts";
import type { MessageSink } from "./message_sink.ts";
import { MirrorReader } from "./mirror_reader.ts";
import { RequestThrottle } from "./request_throttle.ts";

const at = (second: number) => new Date(second * 1_000).toISOString();
const REMOTE = { external: { api: "$JS.shop.API" } };
const DURABLE = { ack_policy: "flow_control" };
const CREATE = "CONSUMER.CREATE";

/** The copy has message 5 of second 5, from an origin of second 1 that holds the sequences from 1 to 9. */
function fixture(more: Partial<StreamSource> = {}, isMirror = false) {
  const history = { since: at(1), created: at(1), begin_seq: 1, first_seq: 1, last_seq: 9, previous_ts: at(5) };
  const world = { history, config: {} as object, name: "c-1", commits: true };
  const api = originApi({
    [CREATE]: ({ config }) =>
      config === undefined
        ? apiError(1)
        : { name: world.name, config: { ...config, ...world.config }, stream_history: history },
    "CONSUMER.DELETE.*": () => ({}),
  });
  const done: string[] = [];
  const progress = { position: 5, time: 5e6, atPosition: { time: 5e6, kind: "exact" }, created: 1e6, identity: 0 };
  const sink = {
    ...{ isMirror, progress: progress as CopyProgress, findCopies: async () => new Map(), unread() {} },
    whenStored: (callback: () => void) => callback(),
    admits: () => true,
    push: ({ sequence }: { sequence: number }) => progress.position = sequence,
    restart: async () => (done.push("restart"), world.commits && (progress.position = 0)),
    identify: async ({ created }: { created: number }) => (done.push(`identify ${created / 1e6}`), world.commits),
    missed: (count: number) => count > 0 && done.push(`missed ${count}`),
    unverified: (position: number) => done.push(`unverified ${position}`),
  };
  const read = { origin: { name: "O", ...more }, identity: { name: "c", metadata: {} } };
  const throttle = new RequestThrottle(api.clock, new Set());
  const reader = new MirrorReader(api, { ...read, throttle }, sink as unknown as MessageSink);
  const begin = api.clock.now();
  return {
    ...{ ...api, world, sink, progress, reader },
    start: (time = 0) => (reader.start(), api.clock.advance(time)),
    events: () => done.splice(0).join(", "),
    problem: () => reader.problem?.description ?? "",
    /** The times of the requests for a consumer since the last call. */
    attempts: () =>
      api.requests.splice(0).filter(({ body }) => body.config?.direct === true).map(({ at }) => at - begin),
  };
}

Deno.test("attempts back off up to 10 s, and not after progress or the return of a link", async () => {
  const { clock, handlers, links, reader, progress, start, attempts } = fixture(REMOTE);
  handlers[CREATE] = () => apiError(10059);
  await start(36_000);
  assert.deepEqual(attempts(), [0, 250, 750, 1_750, 3_750, 7_750, 15_750, 25_750, 35_750]);
  for (const returned of links) returned(true);
  await clock.advance(1_000);
  assert.deepEqual(attempts(), [36_000, 36_250, 36_750]);
  progress.position++;
  reader.reconnect();
  await clock.advance(300);
  assert.deepEqual(attempts(), [37_000, 37_250]);
  reader.close();
  assert.deepEqual([links.size, clock.nextAt], [0, undefined]);
});

Deno.test("only the sole link to an origin probes a session, and any link repeats an open probe", async () => {
  const { clock, handlers, links, start, asked, inboxes } = fixture(REMOTE);
  await start();
  asked();
  handlers[CREATE] = () => undefined;
  const counts = [];
  for (const isSole of [false, true, false]) {
    for (const returned of links) returned(isSole);
    await clock.settle();
    counts.push(asked().length);
  }
  assert.deepEqual([counts, inboxes.size], [[0, 1, 1], 1]);
});

Deno.test("a session begins only after the origin's identity is stored and its removals are reported", async () => {
  const { clock, world, reader, start, events, problem, inboxes } = fixture();
  [world.commits, world.history.first_seq] = [false, 8];
  await start();
  assert.deepEqual([events(), inboxes.size], ["missed 2, identify 1", 0]);
  assert.equal(problem(), "the origin's creation time could not be stored");
  world.commits = true;
  await clock.advance(250);
  assert.deepEqual([problem(), inboxes.size, reader.isUnidentified], ["", 1, false]);
  const filtered = fixture({ filter_subject: "a" });
  filtered.world.history.first_seq = 8;
  await filtered.start();
  assert.equal(filtered.events(), "identify 1");
});

Deno.test("a known origin without its info is tried 15 times, and then read with a warning", async () => {
  for (const [created, tries] of [[1e6, 15], [0, 1]] as const) {
    const { clock, handlers, progress, reader, start, events, asked, inboxes } = fixture();
    progress.created = created;
    handlers[CREATE] = ({ config }) => config?.headers_only ? apiError(1) : { name: "c-1", config };
    for (const begin of [start, () => reader.reconnect()]) {
      await begin();
      await clock.until(() => inboxes.size > 0, 200_000);
      assert.equal(asked().filter((each) => each === "STREAM.INFO").length, 2 * tries);
      assert.deepEqual([events(), reader.isUnidentified], [`unverified 5, identify ${created / 1e6}`, true]);
    }
  }
});

Deno.test("a source follows a recreated or restored origin, and a mirror stops", async () => {
  const changes = [
    [{ since: at(20), created: at(20) }, /^the origin stream was recreated after message 5/],
    [{ last_seq: 3 }, /^the origin stream was restored to before message 5/],
  ] as const;
  for (const [history, text] of changes) {
    for (const [isMirror, commits] of [[true, true], [false, true], [false, false]]) {
      const { world, start, events, problem, inboxes, clock } = fixture(REMOTE, isMirror);
      Object.assign(world, { commits, config: DURABLE });
      Object.assign(world.history, history);
      await start(1_999);
      assert.equal(events() + problem(), "", "a second server may still reply");
      await clock.advance(1);
      assert.equal(events(), isMirror ? "" : "restart");
      assert.match(problem(), isMirror || !commits ? text : /^$/);
      assert.equal(problem().endsWith("seal this one"), isMirror);
      await clock.advance(250);
      assert.equal(inboxes.size, !isMirror && commits ? 1 : 0);
    }
  }
});

Deno.test("a durable consumer that starts late on a new stream is deleted before the restart", async () => {
  for (const [start, isAllowed, expected] of [[1, false, "restart"], [2, true, "restart"], [2, false, ""]] as const) {
    const it = fixture();
    it.world.config = { ...DURABLE, opt_start_seq: start };
    Object.assign(it.world.history, { since: at(20), created: at(20) });
    if (!isAllowed) delete it.handlers["CONSUMER.DELETE.*"];
    await it.start();
    assert.deepEqual([it.events(), it.asked().includes("CONSUMER.DELETE.c")], [expected, start > 1]);
    assert.match(it.problem(), expected === "" ? /let this stream delete its consumer c-1 there$/ : /^$/);
  }
});

Deno.test("the time of a recent copy replaces the stored one, until a restart", async () => {
  const { clock, world, reader, progress, start, deliver, problem, inboxes } = fixture();
  await start();
  deliver(6, 1, 6_000_000_000n);
  world.history.previous_ts = at(6);
  reader.reconnect();
  await clock.advance(0);
  assert.deepEqual([problem(), inboxes.size], ["", 1]);
  await reader.startOver();
  progress.position = 6;
  await clock.advance(250);
  assert.match(problem(), /message 6 is not the one that is stored here/);
});

Deno.test("a second server ends the session, and is reported unless it is a second link", async () => {
  const { clock, start, replyAgain, problem, inboxes, reader } = fixture();
  await start();
  replyAgain({ name: "other" });
  await clock.advance(2_249);
  assert.deepEqual([/^two servers reply/.test(problem()), inboxes.size], [true, 0]);
  await clock.advance(1);
  assert.deepEqual([problem(), inboxes.size], ["", 1]);
  for (let i = 0; i < 2; i++) replyAgain({ name: "other" });
  await clock.settle();
  assert.deepEqual([problem(), inboxes.size], ["", 0]);
  await clock.advance(120_000);
  reader.close();
  replyAgain({ name: "third" });
  await clock.settle();
  assert.equal(clock.nextAt, undefined);
});

Deno.test("the consumer of the first release is deleted once before the next is requested", async () => {
  const { clock, world, reader, start, asked } = fixture();
  world.name = "old";
  await start();
  world.name = "c-1";
  asked();
  for (let i = 0; i < 2; i++, await clock.advance(1_000)) reader.reconnect();
  assert.deepEqual(asked().filter((each) => each.includes("DELETE")), ["CONSUMER.DELETE.old"]);
});

Deno.test("starting over says why it has failed, and reads on in any case", async () => {
  const { clock, world, handlers, reader, start, inboxes, progress } = fixture();
  await start();
  const startOver = async () => {
    const result = await reader.startOver();
    assert.equal(inboxes.size, 0);
    world.commits = true;
    await clock.advance(250);
    assert.equal(inboxes.size, 1);
    return result;
  };
  world.commits = false;
  assert.equal(await startOver(), "the position was not reset: try again");
  handlers["CONSUMER.DELETE.*"] = () => "no responders";
  assert.deepEqual([await startOver(), progress.position], ["the origin does not reply: connect it first", 5]);
  handlers["CONSUMER.DELETE.*"] = () => ({});
  assert.equal(await startOver(), undefined);
  const result = reader.startOver();
  reader.close();
  assert.equal(await result, "the stream has changed meanwhile: try again");
});

Deno.test("a retired reader deletes only its own durable consumer, and tries that for an hour", async () => {
  const deletions = async (more: Partial<StreamSource>, config: object, isReachable = true) => {
    const { clock, world, handlers, reader, start, asked, inboxes } = fixture(more);
    world.config = config;
    if (!isReachable) delete handlers["CONSUMER.DELETE.*"];
    await start();
    let done = 0;
    reader.retire(() => done++);
    await clock.advance(4_000_000);
    assert.deepEqual([done, inboxes.size], [1, 0]);
    return asked().filter((each) => each.includes("DELETE")).length;
  };
  assert.deepEqual([await deletions({}, {}), await deletions({}, DURABLE)], [0, 1]);
  assert.equal(await deletions({}, DURABLE, false), 362);
  assert.equal(await deletions({ consumer: { name: "own", deliver_subject: "d" } }, DURABLE), 0);
  assert.equal(await deletions({ external: { api: "a.*" } }, DURABLE), 0);
});

Deno.test("a reader sends nothing to an invalid prefix, before the sink is drained, or after its end", async () => {
  const invalid = fixture({ external: { api: "a.*" } });
  await invalid.start();
  assert.deepEqual([invalid.asked(), /without wildcards/.test(invalid.problem())], [[], true]);
  const { clock, sink, reader, start, asked } = fixture();
  const waiting: (() => void)[] = [];
  sink.whenStored = (callback) => void waiting.push(callback);
  await start();
  reader.reconnect();
  reader.close();
  for (const callback of waiting) callback();
  assert.deepEqual([asked(), clock.nextAt], [[], undefined]);
});

import { readable, utf8 } from "../../wire/frames.ts";
import { hasWildcard, matches } from "../../../protocol/subjects/subjects.ts";
import assert from "node:assert/strict";
import process from "node:process";
import fc from "fast-check";
import { SubjectTree, validSubject } from "./subject_tree.ts";
import { Interest, RemoteInterest } from "./interest.ts";
import { SubjectCache } from "./subject_cache.ts";

class Options extends Interest {
  constructor(subject: string, queue?: string) {
    super(utf8(subject), queue === undefined ? undefined : utf8(queue), false);
  }
}

function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** Returns a match in a form that can be compared. */
function summary(match: ReturnType<SubjectTree<Options, string>["match"]>) {
  const names = (interests: readonly Interest[]) => interests.map(({ subject }) => subject).sort();
  return {
    locals: names(match.locals),
    remotes: names(match.remotes),
    groups: match.groups.map(({ name, locals, remotes, remoteWeight }) => ({
      name,
      locals: names(locals),
      remotes: names(remotes),
      remoteWeight,
    })).sort((a, b) => a.name < b.name ? -1 : 1),
  };
}

Deno.test("SubjectTree matches literals, `*` for one token and `>` for the rest", () => {
  const tree = new SubjectTree<Options, string>();
  for (const subject of ["a", "a.b", "a.*", "a.>", "*", ">", "*.b", "a.b.c", "a.*.c", "a.b*", "**"]) {
    tree.insert(new Options(subject));
  }
  const found = (subject: string) => summary(tree.match(utf8(subject))).locals;
  assert.deepEqual(found("a"), ["*", ">", "a"]);
  assert.deepEqual(found("a.b"), ["*.b", ">", "a.*", "a.>", "a.b"]);
  assert.deepEqual(found("a.b.c"), [">", "a.*.c", "a.>", "a.b.c"]);
  assert.deepEqual(found("a.b*"), [">", "a.*", "a.>", "a.b*"]);
  assert.deepEqual(found("**"), ["*", "**", ">"]);
  for (const invalid of ["", ".a", "a.", "a..b", "."]) assert.deepEqual(found(invalid), [], invalid);
});

Deno.test("SubjectTree merges queue groups of one name across patterns, and weights other servers", () => {
  const tree = new SubjectTree<Options, string>();
  tree.insert(new Options("work", "q"));
  tree.insert(new Options("*", "q"));
  tree.insert(new Options(">", "other"));
  const remote = new RemoteInterest("route", utf8("work"), utf8("q"), 3);
  const gone = new RemoteInterest("route", utf8("*"), utf8("q"), 0);
  tree.insertRemote(remote);
  tree.insertRemote(gone);
  tree.insertRemote(new RemoteInterest("route", utf8(">"), undefined, 1));
  assert.deepEqual(summary(tree.match(utf8("work"))), {
    locals: [],
    remotes: [">"],
    groups: [
      { name: "other", locals: [">"], remotes: [], remoteWeight: 0 },
      { name: "q", locals: ["*", "work"], remotes: ["work"], remoteWeight: 3 },
    ],
  });
  const before = tree.version(tree.slotOf("work"));
  tree.setWeight(remote, 5);
  assert.notEqual(tree.version(tree.slotOf("work")), before);
  assert.equal(tree.match(utf8("work")).groups.find(({ name }) => name === "q")!.remoteWeight, 5);
  assert.deepEqual([tree.localCount, tree.remoteCount], [3, 3]);
  const places = [...tree.places()].map(({ subject, queue, place: { locals, remotes } }) =>
    `${subject} ${queue} ${locals.length} ${remotes.length}`
  );
  assert.deepEqual(places.sort(), ["* q 1 1", "> other 1 0", "> undefined 0 1", "work q 1 1"]);
});

Deno.test("subjects: which are valid, and which are patterns", () => {
  for (const good of ["a", "a.b", "*", ">", "a.*", "a.>", "a.>b", "**", "a.b*.c"]) assert.ok(validSubject(good), good);
  for (const bad of ["", ".", "a..b", ".a", "a.", ">.a", "a.>.b"]) assert.equal(validSubject(bad), false, bad);
  for (const pattern of ["*", ">", "a.*", "a.>", "*.a", "a.*.b"]) assert.ok(hasWildcard(pattern), pattern);
  for (const literal of ["a", "a*", "**", "a.>b", "a.b>"]) assert.equal(hasWildcard(literal), false, literal);
});

const token = fc.constantFrom("a", "b", "東", "*", ">");
const subject = fc.array(token, { minLength: 1, maxLength: 4 }).map((tokens) => tokens.join(".")).filter(validSubject);
const literal = fc.array(fc.constantFrom("a", "b", "東", "*"), { minLength: 1, maxLength: 5 }).map((t) => t.join("."));
const invalid = fc.constantFrom("", ".", "a.", "a.b.", "a..b", ".a");

Deno.test("SubjectTree and its cache find what a plain list finds, while interests come and go", () => {
  const step = fc.oneof(
    fc.record({ kind: fc.constant("add" as const), subject, queue: fc.constantFrom(undefined, "q", "ü") }),
    fc.record({ kind: fc.constant("remove" as const), index: fc.nat(100) }),
    fc.record({ kind: fc.constant("publish" as const), subject: fc.oneof({ weight: 9, arbitrary: literal }, invalid) }),
  );
  fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const tree = new SubjectTree<Options, string>();
      const cache = new SubjectCache(tree);
      const model: Options[] = [];
      for (const one of steps) {
        if (one.kind === "add") {
          const options = new Options(one.subject, one.queue);
          model.push(options);
          tree.insert(options);
        } else if (one.kind === "remove" && model.length > 0) {
          tree.remove(model.splice(one.index % model.length, 1)[0]!);
        } else if (one.kind === "publish") {
          const found = cache.find(bytes(one.subject), 0, bytes(one.subject).length);
          const expected = model.filter((options) =>
            validSubject(one.subject) && matches(readable(options.subject), one.subject)
          );
          const all = [...found.locals, ...found.groups.flatMap(({ locals }) => locals)];
          assert.deepEqual(new Set(all), new Set(expected), one.subject);
          assert.equal(all.length, expected.length);
          assert.ok(found.locals.every((options) => options.queue === undefined));
          assert.ok(found.groups.every((group) => group.locals.every((options) => options.queue === group.name)));
        }
      }
      for (const options of model) tree.remove(options);
      assert.deepEqual([tree.localCount, summary(tree.match(utf8("a.b"))).locals], [0, []]);
      let left = 0;
      tree.forEach(() => left++);
      assert.equal(left, 0);
    }),
    { numRuns: 500, seed: 1 },
  );
});

Deno.test("SubjectCache stays bounded over twenty thousand subjects used twice, and keeps the hot one", () => {
  const tree = new SubjectTree<Options, string>();
  tree.insert(new Options("many.>"));
  tree.insert(new Options("many.named"));
  const cache = new SubjectCache(tree);
  const hot = bytes("many.hot");
  for (let i = 0; i < 40_000; i++) {
    const key = bytes(`many.${i >> 1}`);
    assert.equal(cache.find(key, 0, key.length).locals.length, 1);
    if (i % 1_000 === 0) cache.find(hot, 0, hot.length);
  }
  assert.ok(cache.size <= 4_096, `${cache.size} entries`);
  const walks = tree.matchCount;
  cache.find(hot, 0, hot.length);
  assert.equal(tree.matchCount, walks);
});

Deno.test("SubjectCache releases removed subscriptions even if their subjects are never looked up again", () => {
  const tree = new SubjectTree<Options, string>();
  const cache = new SubjectCache(tree);
  for (let i = 0; i < 2_000; i++) {
    const subject = `inbox.${i}.answers`;
    const options = new Options(subject);
    tree.insert(options);
    for (let twice = 0; twice < 2; twice++) cache.find(bytes(subject), 0, subject.length);
    tree.remove(options);
  }
  assert.ok(cache.size <= 256, `${cache.size} entries`);
});

Deno.test("SubjectCache matches numbered inboxes without walking the tree", () => {
  const tree = new SubjectTree<Options, string>();
  tree.insert(new Options("_INBOX.one.*"));
  const cache = new SubjectCache(tree);
  const ask = (subject: string) => summary(cache.find(bytes(subject), 0, subject.length)).locals;
  for (let i = 0; i < 100; i++) assert.deepEqual(ask(`_INBOX.one.${i}`), ["_INBOX.one.*"]);
  assert.deepEqual([tree.matchCount, cache.size], [2, 1]);
  // From now on the last token matters.
  tree.insert(new Options("_INBOX.one.7"));
  assert.deepEqual(ask("_INBOX.one.7"), ["_INBOX.one.*", "_INBOX.one.7"]);
  assert.deepEqual(ask("_INBOX.one.8"), ["_INBOX.one.*"]);
});

/** The CPU time of this thread in milliseconds, which other load does not affect. */
function threadTime(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

Deno.test("SubjectTree removes 400,000 interests on one subject without quadratic work", () => {
  const tree = new SubjectTree<Options, string>();
  const setups = Array.from({ length: 400_000 }, () => new Options("same"));
  for (const options of setups) tree.insert(options);
  const begun = threadTime();
  for (const options of setups) tree.remove(options);
  // This takes tenths of a second, and would take most of a minute with quadratic work.
  assert.ok(threadTime() - begun < 5_000);
  assert.equal(tree.localCount, 0);
});

Deno.test("SubjectTree: the cost of a publish does not grow with unrelated subscriptions", () => {
  const costs: number[] = [];
  for (const unrelated of [10, 100_000]) {
    const tree = new SubjectTree<Options, string>();
    tree.insert(new Options("_STAN.pub.cluster.>"));
    for (let i = 0; i < unrelated; i++) tree.insert(new Options(`_INBOX.${i}.${i % 7}`));
    const begun = threadTime();
    for (let i = 0; i < 100_000; i++) {
      assert.ok(tree.match(utf8(`_STAN.pub.cluster.foo${i % 100}`)).locals.length === 1);
    }
    costs.push(threadTime() - begun);
  }
  const [few, many] = costs as [number, number];
  assert.ok(many < 5 * few + 100, `100,000 matches took ${few} ms beside few subscriptions, ${many} ms beside many`);
});

Deno.test("SubjectTree matches at any depth, and frees the memory of what it removes", () => {
  const tree = new SubjectTree<Options, string>();
  const [literal, wild] = ["a.", "*."].map((level) => level.repeat(50_000));
  const interests = [new Options(`${literal}x`), new Options(`${wild}x`)];
  for (const each of interests) tree.insert(each);
  assert.equal(tree.match(utf8(`${literal}x`)).locals.length, 2);
  assert.equal(tree.hasSpaceFor(utf8("a"), 10_000_000), false);
  for (const each of interests) tree.remove(each);
  assert.equal(tree.hasSpaceFor(utf8("a"), 500), true);
});

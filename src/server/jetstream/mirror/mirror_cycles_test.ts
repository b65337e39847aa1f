import assert from "node:assert/strict";
import type { StreamConfig, StreamSource } from "../../../protocol/jetstream/mod.ts";
import { hasCycle } from "./mirror_cycles.ts";

function stream(name: string, source: StreamSource, more: Partial<StreamConfig> = {}): StreamConfig {
  return { name, sources: [source], ...more } as StreamConfig;
}

Deno.test("two streams may source each other if no subject passes both filters", () => {
  const north = stream("north", { name: "south", filter_subject: "south.>" });
  const withSouth = (source: Partial<StreamSource>, more = {}) =>
    hasCycle(north, [stream("south", { name: "north", ...source }, more)]);
  assert.equal(withSouth({ filter_subject: "north.>" }), false);
  assert.equal(withSouth({ subject_transforms: [{ src: "*.x", dest: "east.{{wildcard(1)}}" }] }), false);
  assert.equal(withSouth({ external: { api: "$JS.other.API" } }), false);
  assert.equal(withSouth({}), true);
  assert.equal(withSouth({ filter_subject: "*.x" }), true);
  assert.equal(withSouth({ subject_transforms: [{ src: "north.>", dest: "south.>" }] }), true);
  assert.equal(withSouth({ filter_subject: "north.>" }, { subject_transform: { src: ">", dest: "south.>" } }), true);
});

Deno.test("a cycle is found through a mirror, and when a stream sources itself", () => {
  const mirror = { name: "b", mirror: { name: "a" } } as StreamConfig;
  assert.equal(hasCycle(stream("a", { name: "c" }), [mirror, stream("c", { name: "b" })]), true);
  assert.equal(hasCycle(stream("d", { name: "c" }), [mirror, stream("c", { name: "b" })]), false);
  assert.equal(hasCycle(stream("a", { name: "a" }), []), true);
});

Deno.test("subjects are followed through filters, functions and the user's consumer", () => {
  const reaches = (filter_subject: string, ...sources: Partial<StreamSource>[]) =>
    hasCycle(
      stream("0", { name: `${sources.length}`, filter_subject }),
      sources.map((source, i) => stream(`${i + 1}`, { name: `${i}`, ...source })),
    );
  const filters = (...all: string[]) => all.map((filter_subject) => ({ filter_subject }));
  const rule = (dest: string) => ({ subject_transforms: [{ src: "a.*", dest }] });
  const cases: [Partial<StreamSource>[], string, string][] = [
    [filters("a.*.c", "*.b.*"), "a.b.c", "a.x.c"],
    [filters("a.>", "*.b"), "a.b", "a.x"],
    [filters("*.b", "a.>"), "a.b", "a.x"],
    [[rule("x.$1.y")], "x.b.y", "x.b.z"],
    [[rule("x.{{split(1,-)}}")], "x.b.c", "y.b"],
    [[...filters("*.b"), rule("a.*")], "a.b", "a.c"],
    [[...filters("*.b"), { ...rule("x"), consumer: { name: "c", deliver_subject: "d" } }], "c.b", "c.c"],
  ];
  for (const [sources, passed, other] of cases) {
    assert.deepEqual([reaches(passed, ...sources), reaches(other, ...sources)], [true, false], passed);
  }
  const loop = [stream("b", { name: "a" }, { sources: [{ name: "a" }, { name: "c" }] }), stream("c", { name: "b" })];
  assert.equal(hasCycle(stream("a", { name: "other" }), loop), false);
});

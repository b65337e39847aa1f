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

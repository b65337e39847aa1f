import assert from "node:assert/strict";
import { PAGED_LISTS, pageOf, type PageRequest } from "../../protocol/admin_pages.ts";
import { allPages } from "./list_pages.ts";

const LIST = PAGED_LISTS.get("channel.ls")!;

function namesOf(count: number, suffix = ""): string[] {
  return Array.from({ length: count }, (_, i) => `${i * 7_919 % count}${suffix}`);
}

function replyOf(server: string, names: readonly string[], page: PageRequest, more: object = {}) {
  const { items, next } = pageOf(names, (name) => name, page);
  assert.ok(!page.paged || items.length <= 500);
  return { server, part: 0, channels: items.map((name) => ({ name })), next, ...more };
}

function listed({ responses }: { responses: readonly object[] }): string[][] {
  return responses.map((reply) => Reflect.get(reply, "channels").map(LIST.keyOf));
}

Deno.test("each item is listed once, although leaders change and listed items are removed", async () => {
  for (const count of [0, 1, 500, 501, 1_000, 1_001, 2_345]) {
    let names = namesOf(count), leader = 0;
    const all = await allPages(LIST, async (page) => {
      names = names.filter((name) => name !== page.after);
      return { responses: [replyOf(`${leader++}`, names, page)], missing: [] };
    });
    assert.deepEqual(listed(all), [namesOf(count).sort()]);
  }
});

Deno.test("partitions end their pages at different keys, and an earlier release has no pages", async () => {
  const partitions = [namesOf(700, "a"), namesOf(3_000, "b"), namesOf(900, "c")];
  const all = await allPages(LIST, async (page) => ({
    responses: partitions.map((names, i) =>
      replyOf(`${i}`, names, i === 2 ? { paged: false, after: undefined } : page, { shared: true })
    ),
    missing: [],
  }));
  assert.deepEqual(listed(all), partitions.map((names) => names.toSorted()));
});

Deno.test("a refusal or an absence in one round counts for the whole list", async () => {
  const absent = { server: "c", state: "stopped", channels: [] } as const;
  let round = 0;
  const { responses, missing } = await allPages(LIST, async (page) => ({
    responses: [
      replyOf("a", namesOf(1_200), page, { shared: true }),
      replyOf("b", [], page, { shared: true, error: ++round === 2 ? "no" : undefined }),
    ],
    missing: round === 2 ? [absent] : [],
  }));
  assert.deepEqual([responses.map(({ error }) => error), missing], [[undefined, "no"], [absent]]);
});

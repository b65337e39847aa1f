import assert from "node:assert/strict";
import { NEXT, Page } from "./row_page.ts";

/** Subject 1 has the messages 10 and 15, subject 2 has 11, and 12 is removed. */
function filled(): Page {
  const page = new Page(10, 2);
  for (const [sequence, subject] of [[10, 1], [11, 2], [12, 2], [15, 1]]) page.push(sequence!, subject!, sequence!, 7);
  page.clear(2);
  return page;
}

Deno.test("a page caches the counts of eight filters until it changes", () => {
  const page = filled();
  let calls = 0;
  const filter = (key: number) => ({ key: `${key}`, accepts: (subject: number) => (calls++, subject === 1) });
  assert.deepEqual([page.count(10, filter(0)), page.count(0, filter(0)), calls], [2, 2, 3]);
  assert.deepEqual([page.count(11, filter(0)), page.count(11, undefined), page.count(0, undefined)], [1, 2, 3]);
  for (let key = 1; key <= 8; key++) {
    assert.ok(page.hasCount(filter(0)));
    page.count(0, filter(key));
  }
  assert.deepEqual([page.hasCount(filter(0)), page.hasCount(filter(8))], [false, true]);
  page.clear(0);
  assert.equal(page.count(0, filter(8)), 1);
  page.putBack(10, 1, 1);
  assert.deepEqual([page.count(0, filter(8)), page.first, page.putBack(13, 1, 1), page.memory], [2, 10, false, 64]);
});

Deno.test("a view of a page is unaffected by a removal, a reinsertion and a reused sequence", () => {
  const changes = [
    (page: Page) => page.clear(0),
    (page: Page) => page.putBack(12, 1, 1),
    (page: Page) => (page.forgetFrom(15), page.push(15, 2, 1, 0)),
  ];
  for (const change of changes) {
    const page = filled();
    const view = page.share();
    change(page);
    assert.deepEqual([view.cells, view.left, view.first, view.last], [filled().cells, 3, 10, 15]);
  }
});

Deno.test("a page without a subject keeps the other rows and their links", () => {
  const [page, removed] = [filled(), [] as number[]];
  const { page: rest, bytes } = page.without(1, removed);
  assert.deepEqual([removed, bytes, rest!.first, rest!.used, rest!.cells[NEXT]], [[10, 15], 25, 11, 1, 7]);
  assert.deepEqual([page.without(3, removed).page === page, rest!.without(2, undefined).page], [true, undefined]);
});

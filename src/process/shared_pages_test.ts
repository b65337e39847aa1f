import assert from "node:assert/strict";
import { pageOfPieces } from "../compose/jetstream_pages.ts";
import { sleep } from "../ports/clock.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { SharedPages } from "./shared_pages.ts";

class Fixture {
  readonly clock = new VirtualClock();
  /** The pages rendered, with their times. */
  readonly made: string[] = [];
  cost = 100;
  readonly shared = new SharedPages(async (path, query) => {
    this.made.push(`${path}?${query} ${this.clock.now()}`);
    await sleep(this.clock, this.cost);
    return path === "/none" ? undefined : { status: 200, headers: {}, body: `${this.made.length}` };
  }, this.clock);

  async ask(path: string, query = ""): Promise<string | undefined> {
    const page = await this.shared.page(path, new URLSearchParams(query), "http://host");
    return page && new TextDecoder().decode(page.body as Uint8Array);
  }
}

Deno.test("concurrent requests share one page, rendered after the last of them", async () => {
  const fixture = new Fixture();
  const first = Array.from({ length: 300 }, () => fixture.ask("/metrics"));
  await fixture.clock.advance(50);
  // The page is already being rendered, so it cannot show later changes.
  const second = Array.from({ length: 300 }, () => fixture.ask("/metrics"));
  await fixture.clock.advance(50);
  assert.deepEqual(new Set(await Promise.all(first)), new Set(["1"]));
  second.push(fixture.ask("/metrics"));
  await fixture.clock.advance(1_000);
  assert.deepEqual(new Set(await Promise.all(second)), new Set(["2"]));
  assert.deepEqual(fixture.made, ["/metrics? 0", "/metrics? 500"]);
});

Deno.test("other pages, and cheap pages, do not wait", async () => {
  const fixture = new Fixture();
  const responses = [fixture.ask("/metrics"), fixture.ask("/metrics", "limit=1"), fixture.ask("/none")];
  await fixture.clock.advance(100);
  assert.deepEqual((await Promise.all(responses)).slice(1), ["3", undefined]);
  fixture.cost = 1;
  for (let i = 0; i < 3; i++) {
    const response = fixture.ask("/healthz");
    await fixture.clock.advance(1);
    await response;
  }
  assert.deepEqual(fixture.made.slice(3), ["/healthz? 100", "/healthz? 101", "/healthz? 102"]);
});

Deno.test("a failing page fails every waiting request, and is retried for the next", async () => {
  const clock = new VirtualClock();
  let calls = 0;
  const shared = new SharedPages(() => {
    if (++calls === 1) throw new Error("broken");
    return undefined;
  }, clock);
  const ask = () => Promise.resolve(shared.page("/", new URLSearchParams()));
  const failing = [ask(), ask()].map((response) => assert.rejects(response, { message: "broken" }));
  await clock.settle();
  await Promise.all(failing);
  const next = ask();
  await clock.settle();
  assert.equal(await next, undefined);
});

Deno.test("a page that is built from pieces is encoded part by part", async () => {
  const clock = new VirtualClock();
  const pieces = Array.from({ length: 150_000 }, (_, i) => `"é${i}😀",`);
  for (const callback of [null, "f"]) {
    const made = await pageOfPieces(pieces, callback, clock);
    assert.equal(made.parts?.length, callback === null ? 4 : undefined);
    const shared = new SharedPages(() => made, clock);
    const [page] = await Promise.all([shared.page("/", new URLSearchParams()), clock.advance(100)]);
    const text = (page!.body as Uint8Array[]).map((chunk) => new TextDecoder().decode(chunk)).join("");
    assert.ok(text === made.body && text === (callback === null ? pieces.join("") : `f(${pieces.join("")})`));
  }
});

Deno.test("a large page is encoded in chunks that split no character", async () => {
  const clock = new VirtualClock();
  const body = "a".repeat(512 * 1024 - 1) + "😀é".repeat(200_000);
  const shared = new SharedPages(() => ({ status: 200, headers: {}, body }), clock);
  const [page] = await Promise.all([shared.page("/", new URLSearchParams()), clock.advance(10)]);
  const chunks = page!.body as Uint8Array[];
  assert.equal(chunks.length, 4);
  assert.ok(chunks.map((chunk) => new TextDecoder().decode(chunk)).join("") === body);
});

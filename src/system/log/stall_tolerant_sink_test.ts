import assert from "node:assert/strict";
import { eventually } from "../../../tests/support/deadline.ts";
import type { LogSink } from "./log.ts";
import { StallTolerantSink } from "./stall_tolerant_sink.ts";

class Fixture {
  hangs = false;
  tries = 0;
  readonly said: string[] = [];
  readonly sink: LogSink;

  constructor() {
    const inner: LogSink = {
      write: (_stamp, _level, text) => void this.said.push(text),
      reopen: () => this.said.push("(a new file)") > 0,
      close: () => void this.said.push("(closed)"),
    };
    this.sink = new StallTolerantSink(inner, () => {
      this.tries++;
      return this.hangs ? { isDone: () => !this.hangs } : undefined;
    });
  }

  say(...texts: string[]): void {
    for (const text of texts) this.sink.write("", "INF", text);
  }

  /** Waits for the sink's periodic check of the disk. */
  async until(count: number): Promise<void> {
    await eventually(() => this.said.length >= count || undefined, `${count} lines`);
  }
}

Deno.test("lines are queued in order while the disk stalls, and only the first one probes it", async () => {
  const fixture = new Fixture();
  fixture.say("1");
  fixture.hangs = true;
  fixture.say("2", "3", "4");
  assert.deepEqual([fixture.said, fixture.tries], [["1"], 2]);
  fixture.hangs = false;
  fixture.say("5");
  await fixture.until(5);
  fixture.say("6");
  assert.deepEqual(fixture.said, ["1", "2", "3", "4", "5", "6"]);
});

Deno.test("a file that was moved during a stall is reopened afterwards", async () => {
  const fixture = new Fixture();
  fixture.hangs = true;
  fixture.say("1");
  assert.equal(fixture.sink.reopen(), true);
  assert.deepEqual(fixture.said, []);
  fixture.hangs = false;
  await fixture.until(2);
  assert.deepEqual(fixture.said, ["(a new file)", "1"]);
});

Deno.test("lines beyond the queue's limit are dropped, and the log reports it", async () => {
  const fixture = new Fixture();
  fixture.hangs = true;
  for (let i = 0; i < 10_007; i++) fixture.say("x");
  fixture.hangs = false;
  await fixture.until(10_001);
  assert.equal(fixture.said.at(-1), "7 lines are missing here: the disk did not respond");
});

Deno.test("close() writes the queued lines, or gives up if the disk still stalls", () => {
  const fixture = new Fixture();
  fixture.hangs = true;
  fixture.say("1");
  fixture.hangs = false;
  void fixture.sink.close();
  assert.deepEqual(fixture.said, ["1", "(closed)"]);
  const other = new Fixture();
  other.hangs = true;
  other.say("1");
  void other.sink.close();
  assert.deepEqual(other.said, []);
});

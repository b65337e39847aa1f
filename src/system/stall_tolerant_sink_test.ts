import assert from "node:assert/strict";
import { eventually } from "../../tests/support/deadline.ts";
import type { LogSink } from "./log.ts";
import { StallTolerantSink } from "./stall_tolerant_sink.ts";

class World {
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
  const world = new World();
  world.say("1");
  world.hangs = true;
  world.say("2", "3", "4");
  assert.deepEqual([world.said, world.tries], [["1"], 2]);
  world.hangs = false;
  world.say("5");
  await world.until(5);
  world.say("6");
  assert.deepEqual(world.said, ["1", "2", "3", "4", "5", "6"]);
});

Deno.test("a file that was moved during a stall is reopened afterwards", async () => {
  const world = new World();
  world.hangs = true;
  world.say("1");
  assert.equal(world.sink.reopen(), true);
  assert.deepEqual(world.said, []);
  world.hangs = false;
  await world.until(2);
  assert.deepEqual(world.said, ["(a new file)", "1"]);
});

Deno.test("lines beyond the queue's limit are dropped, and the log reports it", async () => {
  const world = new World();
  world.hangs = true;
  for (let i = 0; i < 10_007; i++) world.say("x");
  world.hangs = false;
  await world.until(10_001);
  assert.equal(world.said.at(-1), "7 lines are missing here: the disk did not answer");
});

Deno.test("close() writes the queued lines, or gives up if the disk still stalls", () => {
  const world = new World();
  world.hangs = true;
  world.say("1");
  world.hangs = false;
  void world.sink.close();
  assert.deepEqual(world.said, ["1", "(closed)"]);
  const other = new World();
  other.hangs = true;
  other.say("1");
  void other.sink.close();
  assert.deepEqual(other.said, []);
});

import assert from "node:assert/strict";
import { MemoryFiles } from "../../tests/support/virtual/memory_files.ts";
import { RecordingLog } from "../../tests/support/recording_log.ts";
import { SocketNet } from "../../tests/support/virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { PausablePart } from "./pausable_part.ts";

class Fixture {
  readonly clock = new VirtualClock();
  readonly files = new MemoryFiles();
  readonly log = new RecordingLog();
  readonly sockets = new SocketNet(this.clock);
  readonly network = this.sockets.process("a", new ProcessClock(this.clock));
  readonly failures: string[] = [];
  readonly part = new PausablePart(this, (reason) => this.failures.push(reason));
  readonly #file = this.part.files.open("a", { mode: "create" });

  constructor() {
    this.write();
  }

  /** Something that waits for the disk. */
  write(): void {
    this.#file.writeAt(new Uint8Array(10), 0);
  }

  /** Stalls the disk and makes a call that detects the stall. */
  hang(): void {
    this.files.hangs = true;
    this.write();
  }
}

Deno.test("during a disk stall the part's timers wait, and it is told repeatedly when the stall began", async () => {
  const fixture = new Fixture();
  const { clock, part } = fixture;
  const woken: number[] = [];
  const told: number[] = [];
  part.onStall = (since) => told.push(clock.now() - since);
  for (const at of [50, 100]) part.clock.wakeAt(at, () => woken.push(at));
  const cancel = part.clock.wakeAt(70, () => woken.push(70));
  await clock.advance(60);
  fixture.hang();
  await clock.advance(800);
  cancel();
  assert.deepEqual(woken, [50]);
  assert.ok(told.length > 50 && told.at(-1)! >= 800, `${told}`);
  assert.deepEqual(fixture.log.lines, [], "nobody has to look at a disk that is busy for a moment");
  await clock.advance(1_000);
  fixture.files.hangs = false;
  await clock.advance(10);
  assert.deepEqual(woken, [50, 100]);
  assert.match(
    fixture.log.lines.join("\n"),
    /^ERR the disk does not respond, asked for "a": .*\nINF the disk responds again, after \d\.\d s$/,
  );
});

Deno.test("connections wait for the paused part, and new ones are refused", async () => {
  const fixture = new Fixture();
  const { clock, part } = fixture;
  const caller = fixture.sockets.process("b", new ProcessClock(clock));
  const listener = await part.network.listen({ host: fixture.network.host, port: 0 });
  const heard: number[] = [];
  void (async () => {
    for (let each = await listener.accept(); each !== undefined; each = await listener.accept()) {
      void each.read(new Uint8Array(10)).then((count) => heard.push(count));
    }
  })();
  const dial = async () => {
    const dialled = caller.dial(listener.address, { timeout: 1_000 });
    await clock.advance(1);
    return await dialled;
  };
  const early = await dial();
  fixture.hang();
  void early.write(new Uint8Array(3));
  const late = await dial();
  void late.read(new Uint8Array(10)).then((count) => heard.push(count));
  await clock.advance(10);
  assert.deepEqual(heard, [0], "the end of the late one");
  fixture.files.hangs = false;
  await clock.advance(10);
  assert.deepEqual(heard, [0, 3]);
});

Deno.test("a part stops if a queued change fails", async () => {
  const fixture = new Fixture();
  fixture.hang();
  fixture.files.onCall = () => ({ code: "other" });
  fixture.files.hangs = false;
  await fixture.clock.advance(10);
  assert.match(fixture.failures.join(), /^the disk responds again, and has failed: /);
});

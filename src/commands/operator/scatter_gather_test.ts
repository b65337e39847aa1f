/** Admin commands to several servers, in virtual time. */
import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import type { ChannelServer, ReplyHead } from "../../protocol/administration.ts";
import type { Millis } from "../../protocol/units.ts";
import { ScatterGather } from "./scatter_gather.ts";
import { Responders, type Wanted } from "./responders.ts";

class Fixture {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);

  /** Starts a server that lists the others and replies after `takes`. */
  serve(server: string, takes: Millis, ...others: string[]): void {
    const bus = this.net.connect(server);
    const servers = [server, ...others].map((each): ChannelServer => ({
      ...{ server: each, state: "serving", channels: [`channel of ${each}`] },
    }));
    const response: ReplyHead = { server, part: 0, shared: true, servers };
    bus.subscribe("order", ({ buffer, replyStart, replyEnd }) => {
      const reply = buffer.slice(replyStart, replyEnd);
      const payload = new TextEncoder().encode(JSON.stringify(response));
      this.clock.wakeAt(this.clock.now() + takes, () => bus.publish(reply, payload));
    });
  }

  async ask(wanted: Wanted, wait: Millis): Promise<{ replied: string[]; missing: string[]; took: Millis }> {
    const { clock } = this;
    const begun = clock.now();
    const responders = new Responders({ wanted }, begun);
    const parts = { bus: this.net.connect("operator"), clock, inbox: "_INBOX.me", denials: { denied() {} } };
    let took: Millis | undefined;
    void new ScatterGather(parts, responders).run("order", new Uint8Array(0), wait).then(() =>
      took = clock.now() - begun
    );
    await clock.until(() => took !== undefined, 120_000);
    const names = (list: readonly { readonly server: string }[]) => list.map(({ server }) => server).sort();
    return { replied: names(responders.responses), missing: names(responders.missing), took: took! };
  }
}

Deno.test("three prompt replies end the wait, although each server lists only one peer", async () => {
  const fixture = new Fixture();
  fixture.serve("a", 0, "b");
  fixture.serve("b", 10, "c");
  fixture.serve("c", 20, "a");
  assert.deepEqual(await fixture.ask("all", 20_000), { replied: ["a", "b", "c"], missing: [], took: 20 });
  assert.deepEqual(await fixture.ask("those there", 20_000), { replied: ["a", "b", "c"], missing: [], took: 20 });
});

Deno.test("a server that is always slower than the retry interval is still heard", async () => {
  const fixture = new Fixture();
  fixture.serve("a", 0, "late");
  fixture.serve("late", 9_000);
  assert.deepEqual(await fixture.ask("all", 20_000), { replied: ["a", "late"], missing: [], took: 9_000 });
});

Deno.test("the successor of an unresponsive server soon receives a retry", async () => {
  const { clock, net } = new Fixture();
  const responders = new Responders({ wanted: "one" }, clock.now());
  const parts = { bus: net.connect("operator"), clock, inbox: "_INBOX.me", timeout: 250, denials: { denied() {} } };
  // The former server is still subscribed but no longer replies.
  const former = net.connect("former").subscribe("order", () => {});
  let isDone = false;
  void new ScatterGather(parts, responders).run("order", new Uint8Array(0), 20_000).then(() => isDone = true);
  await clock.advance(1_100);
  former.unsubscribe();
  const next = net.connect("next");
  next.subscribe("order", ({ buffer, replyStart, replyEnd }) => {
    next.publish(buffer.slice(replyStart, replyEnd), new TextEncoder().encode('{"server":"next","part":0}'));
  });
  await clock.until(() => isDone, 250);
});

Deno.test("a server that never replies is named at the timeout", async () => {
  const fixture = new Fixture();
  fixture.serve("a", 0, "gone");
  assert.deepEqual(await fixture.ask("all", 20_000), { replied: ["a"], missing: ["gone"], took: 20_000 });
  assert.deepEqual(await fixture.ask("those there", 20_000), { replied: ["a"], missing: ["gone"], took: 4_000 });
});

Deno.test("without a responder at first, the first server to start is heard", async () => {
  const fixture = new Fixture();
  fixture.clock.wakeAt(3_000, () => fixture.serve("a", 0));
  const { replied, took } = await fixture.ask("all", 20_000);
  assert.deepEqual([replied, took], [["a"], 3_000]);
  assert.equal((await new Fixture().ask("one", 1_000)).took, 1_000);
});

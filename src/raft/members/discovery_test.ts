import assert from "node:assert/strict";
import { MemoryNet } from "../../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { Discovery, drawIdentity, Presence, younger } from "./discovery.ts";

function pair() {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const heard: string[] = [];
  const make = (nodeId: string) => {
    const self = () => Presence.complete({ nodeId, boot: `boot-${nodeId}`, identity: "0123456789abcdef" });
    return new Discovery(net.connect(nodeId), clock, "test", self, (other, askedAt) => {
      heard.push(`${other.nodeId} ${other.boot} ${other.identity}${askedAt === undefined ? "" : "!"}`);
    });
  };
  return { clock, net, heard, a: make("a"), b: make("b") };
}

Deno.test("a corrupt presence is ignored", async () => {
  const { clock, net, heard, a } = pair();
  let bit = 0;
  net.fate = (_from, _to, _subject, payload) => {
    const corrupt = payload.slice();
    corrupt[(bit >> 3) % corrupt.length]! ^= 1 << (bit & 7);
    bit++;
    return [{ payload: corrupt, delay: 0, inOrder: true }];
  };
  for (let i = 0; i < 800; i++) a.ask("_INBOX.x");
  await clock.settle();
  assert.ok(bit >= 800);
  assert.deepEqual(heard, []);
  net.fate = undefined;
  a.ask("_INBOX.x");
  await clock.settle();
  assert.deepEqual(heard, ["a boot-a 0123456789abcdef"]);
});

Deno.test("a process is confirmed by its boot id only if it replies", async () => {
  const { clock, heard, a, b } = pair();
  const responses = Promise.all([a.responds("boot-b"), a.responds("boot-c")]);
  await clock.advance(300);
  assert.deepEqual(await responses, [true, false]);
  assert.ok(heard.includes("b boot-b 0123456789abcdef!"));
  b.close();
  const again = a.responds("boot-b");
  await clock.advance(300);
  assert.equal(await again, false);
});

Deno.test("a survey repeats its request at the given interval", async () => {
  const { clock, heard, a } = pair();
  const questions = () => heard.splice(0).filter((line) => line.startsWith("a ") && !line.endsWith("!")).length;
  const often = a.survey(200);
  await clock.advance(200);
  assert.deepEqual([...(await often).keys()], ["boot-b"]);
  assert.equal(questions(), 4);
  const once = a.survey(200, undefined, 200);
  await clock.advance(200);
  assert.deepEqual([...(await once).keys()], ["boot-b"]);
  assert.equal(questions(), 1);
});

Deno.test("a late reply prolongs the next surveys, up to a limit, until the replies are quick again", async () => {
  const { clock, net, a } = pair();
  const survey = async (oneWay: number) => {
    net.delay = () => oneWay;
    const begun = clock.now();
    const result = a.survey(150, undefined, 10_000).then((found) => [found.size, clock.now() - begun]);
    await clock.advance(10_000);
    return await result;
  };
  assert.deepEqual([await survey(150), await survey(150), await survey(0), await survey(0)], [
    [0, 150],
    [1, 600],
    [1, 600],
    [1, 150],
  ]);
  assert.deepEqual([await survey(4_000), await survey(4_000)], [[0, 150], [0, 3_000]]);
});

Deno.test("a survey ends with the reply that suffices and leaves no timer, and later replies are not reported", async () => {
  const { clock, net, heard, a } = pair();
  const enough = a.survey(200, (found) => found.size > 0);
  await clock.settle();
  assert.deepEqual([(await enough).size, clock.nextAt], [1, undefined]);
  heard.length = 0;
  net.delay = () => 150;
  void a.survey(200, undefined, 200);
  await clock.advance(400);
  assert.deepEqual(heard, ["a boot-a 0123456789abcdef"]);
});

Deno.test("an announcement gets no reply", async () => {
  const { clock, net, heard, a } = pair();
  const senders: string[] = [];
  net.onSend = (from) => void senders.push(from);
  a.tell();
  await clock.settle();
  assert.deepEqual([heard, senders], [["a boot-a 0123456789abcdef"], ["a"]]);
});

Deno.test("an identity is its time of creation and random digits, and the later one is younger", () => {
  const [first, second] = [255, 256].map((time) => drawIdentity(time, (bytes) => bytes.fill(1))) as [string, string];
  assert.equal(first, `0000000000ff${"01".repeat(10)}`);
  assert.deepEqual([younger(second, first), younger(first, second), younger(first, first)], [true, false, false]);
});

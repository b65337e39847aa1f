import assert from "node:assert/strict";
import { messageBusConformance } from "../../tests/conformance/message_bus.ts";
import { type MemoryBus, MemoryNet } from "../../tests/support/virtual/memory_bus.ts";
import { VirtualClock } from "../../tests/support/virtual/virtual_clock.ts";
import { systemClock } from "../system/mod.ts";
import { PausableBus } from "./pausable_bus.ts";
import { DiskStall } from "./disk_stall.ts";

messageBusConformance("PausableBus", () => {
  const clock = systemClock();
  const net = new MemoryNet(clock);
  const buses: MemoryBus[] = [];
  return Promise.resolve({
    open() {
      const bus = net.connect(`bus-${buses.length}`);
      buses.push(bus);
      return Promise.resolve(new PausableBus(bus, new DiskStall(clock), 10_000));
    },
    async close() {
      for (const bus of buses) await bus.close();
    },
  });
});

const bytes = (text: string) => new TextEncoder().encode(text);

Deno.test("messages received and sent during a stall are delivered afterwards, in order", async () => {
  const clock = new VirtualClock();
  const net = new MemoryNet(clock);
  const stall = new DiskStall(clock);
  const [bus, other] = [new PausableBus(net.connect("standing"), stall, 10_000), net.connect("other")];
  const heard: string[] = [];
  const hear =
    (to: string) => ({ buffer, payloadStart, payloadEnd }: Parameters<Parameters<typeof bus.subscribe>[1]>[0]) =>
      void heard.push(`${to} ${new TextDecoder().decode(buffer.subarray(payloadStart, payloadEnd))}`);
  bus.subscribe("in", hear("standing"));
  const left = bus.subscribe("in", hear("left"));
  other.subscribe("out", hear("other"));
  stall.begin();
  for (const text of ["1", "2"]) other.publish(bytes("in"), bytes(text));
  bus.publish(bytes("out"), bytes("3"));
  await clock.advance(1_000);
  assert.deepEqual(heard, []);
  left.unsubscribe();
  stall.end();
  await clock.settle();
  assert.deepEqual(heard, ["standing 1", "standing 2", "other 3"]);
});

Deno.test("the pausable bus keeps the optional methods of the underlying bus", () => {
  const clock = new VirtualClock();
  const plain = new MemoryNet(clock).connect("standing");
  const abilities = {
    publishAs: () => true,
    isHeard: () => true,
    isHeardAfar: () => true,
    push() {},
    relax() {},
    onTopology() {},
  };
  const bus = new PausableBus(Object.assign(plain, abilities), new DiskStall(clock), 10_000);
  const missing = Object.keys(abilities).filter((name) => typeof Reflect.get(bus, name) !== "function");
  assert.deepEqual(missing, []);
  assert.equal(bus.isHeardAfar?.(bytes("anyone")), true);
});

Deno.test("a read that gets room during a stall waits for its end", async () => {
  const clock = new VirtualClock();
  const stall = new DiskStall(clock);
  const paced = (_: unknown, read: (maxBytes: number) => unknown) => read(7);
  const bus = new PausableBus(
    Object.assign(new MemoryNet(clock).connect("standing"), { paced }) as never,
    stall,
    10_000,
  );
  const reads: number[] = [];
  stall.begin();
  void bus.paced?.({ nextSubject: undefined }, (maxBytes) => reads.push(maxBytes));
  await clock.advance(1_000);
  assert.deepEqual(reads, []);
  stall.end();
  await clock.settle();
  assert.deepEqual(reads, [7]);
});

Deno.test("each stall queues messages up to the limit, which includes their objects", async () => {
  const clock = new VirtualClock();
  const [net, stall] = [new MemoryNet(clock), new DiskStall(clock)];
  const [bus, other] = [new PausableBus(net.connect("standing"), stall, 10_000), net.connect("other")];
  let heard = 0;
  bus.subscribe("in", () => void heard++);
  for (const expected of [20, 40]) {
    stall.begin();
    for (let i = 0; i < 100; i++) other.publish(bytes("in"), bytes("1"));
    await clock.advance(1_000);
    stall.end();
    await clock.settle();
    assert.equal(heard, expected);
  }
});

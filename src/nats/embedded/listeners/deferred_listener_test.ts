import assert from "node:assert/strict";
import { MemoryNetwork } from "../../../../tests/support/virtual/memory_network.ts";
import { runMicrotasks } from "../../../../tests/support/virtual/microtasks.ts";
import { openFrom } from "./deferred_listener.ts";

const address = { host: "10.0.0.1", port: 4222 };

Deno.test("an early connection is accepted when the listener opens", async () => {
  const network = new MemoryNetwork().host(address.host);
  const opening = Promise.withResolvers<void>();
  const listener = openFrom(opening.promise, await network.listen(address));
  let isIn = false;
  const accepting = listener.accept().then((connection) => void (isIn = connection !== undefined));
  await network.dial(address, { timeout: 1_000 });
  await runMicrotasks();
  assert.equal(isIn, false);
  opening.resolve();
  await accepting;
  assert.equal(isIn, true);
  listener.close();
});

Deno.test("a port that never opens can be closed", async () => {
  const network = new MemoryNetwork().host(address.host);
  const listener = openFrom(new Promise(() => {}), await network.listen(address));
  const accepting = listener.accept();
  listener.close();
  assert.equal(await accepting, undefined);
});

Deno.test("accepts do not add reactions to promises that outlive them", async () => {
  const opening = Promise.resolve();
  let reactions = 0;
  opening.then = (...handlers) => (reactions++, Promise.resolve().then(...handlers));
  const listener = openFrom(opening, { address, accept: () => Promise.resolve(undefined), close() {} });
  for (let i = 0; i < 100; i++) await listener.accept();
  assert.equal(reactions, 1);
});

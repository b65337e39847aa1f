import assert from "node:assert/strict";
import { scriptedConnection } from "../../../tests/support/virtual/scripted_connection.ts";
import { HandshakeAttempt } from "./stale_sessions.ts";

Deno.test("an attempt with a stale session sends nothing, and leaves the connection as it was", async () => {
  const raw = scriptedConnection([1, 2, 3], [4], [5]);
  const attempt = new HandshakeAttempt(raw);
  const buffer = new Uint8Array(8);
  assert.deepEqual([await attempt.read(buffer), await attempt.read(buffer)], [3, 1]);
  for (const isStale of [true, false]) {
    attempt.isStale = () => isStale;
    await attempt.write(Uint8Array.of(9));
  }
  assert.equal(await attempt.read(buffer), 0);
  await attempt.close();
  assert.deepEqual([attempt.isAbandoned, attempt.isAnswered, raw.written, raw.isClosed], [true, false, [], false]);

  const rewound = attempt.rewound()!;
  const read = async () => [...buffer.subarray(0, await rewound.read(buffer.subarray(0, 3)))];
  assert.deepEqual([await read(), await read(), await read()], [[1, 2, 3], [4], [5]]);
  assert.deepEqual([rewound.local, rewound.remote, attempt.remote], [raw.local, raw.remote, raw.remote]);
  await rewound.close();
  assert.ok(raw.isClosed);
});

Deno.test("an attempt that has replied owns the connection, and cannot be rewound", async () => {
  const raw = scriptedConnection([1]);
  const attempt = new HandshakeAttempt(raw);
  await attempt.close();
  assert.ok(!raw.isClosed);
  attempt.isStale = () => false;
  await attempt.write(Uint8Array.of(9));
  assert.deepEqual([attempt.rewound(), await attempt.read(new Uint8Array(1))], [undefined, 1]);
  await attempt.close();
  assert.deepEqual([raw.written, raw.isClosed], [[9], true]);
});

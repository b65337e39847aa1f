/** A recorder for tests that flush it themselves. */
import assert from "node:assert/strict";
import { silentLog } from "../../../src/ports/log.ts";
import type { Store } from "../../../src/ports/store.ts";
import { Recorder } from "../../../src/server/replica/mod.ts";
import { VirtualClock } from "../virtual/virtual_clock.ts";

/** `warnings` receives the lines that it logs as warnings. */
export function recorderOf(store: Store, warnings: string[] = []): Recorder {
  const log = Object.assign(Object.create(silentLog), { warn: (text: string) => void warnings.push(text) });
  return new Recorder(store, { clock: new VirtualClock(), log, onFatal: (reason) => assert.fail(reason) });
}

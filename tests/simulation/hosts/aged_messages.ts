/** A channel with an age limit: no message may expire early, whatever the hosts' wall clocks show. */
import { MsgProto } from "../../../src/protocol/messages/client_messages.ts";
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import type { HostSimulation } from "./host_simulation.ts";

export const AGED = "aged";

/** Allows for the drift of monotonic clocks. */
const DRIFT_MARGIN = 0.95;

export class AgedMessages {
  readonly #sim: HostSimulation;
  readonly #maxAge: Millis;
  /** When a message was first seen, by sequence. */
  readonly #seen: Millis[] = [];

  constructor(sim: HostSimulation, maxAge: Millis) {
    this.#sim = sim;
    this.#maxAge = maxAge;
  }

  /** Checks the current contents of each store. */
  look(): void {
    const now = this.#sim.clock.now();
    for (const { name, node } of this.#sim.hosts) {
      const messages = node?.server?.recorder.channels.get(AGED)?.messages;
      if (messages === undefined) continue;
      while (this.#seen.length < messages.last) this.#seen.push(now);
      const gone: Sequence = messages.first - 1;
      const at = this.#seen[gone - 1] ?? -Infinity;
      if (gone < 1 || now - at >= this.#maxAge * DRIFT_MARGIN) continue;
      throw new Violation("kept for its age", `${name}: ${AGED} ${gone} is gone after ${Math.round(now - at)} ms`);
    }
  }
}

/** Returns the payload of a stored message as text. */
export function payloadOf(buffer: Uint8Array, start: number, end: number): string {
  return new TextDecoder().decode(MsgProto.decode(buffer, start, end).data);
}

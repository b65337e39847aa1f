/** Short connections with wills, two of which compete for each client id. */
import { Violation } from "../simulation.ts";
import { connectSomewhere } from "./devices.ts";
import type { SiteSimulation } from "./site_simulation.ts";

/** A server that closes the connection this soon after DISCONNECT has done so because of it. */
const CLOSE_MS = 500;

export class Visitors {
  /** How often each will must be published. `undefined` allows 0 or 1, because the client cannot know. */
  readonly wills = new Map<string, 0 | 1 | undefined>();
  /** The visits in progress. */
  active = 0;
  /** By client id: the visit with the latest CONNECT among the accepted ones, as far as that order is certain. */
  readonly #accepted = new Map<string, { readonly sentAt: number; readonly will: string }>();

  constructor(readonly sim: SiteSimulation) {}

  async run(id: string): Promise<void> {
    const { sim } = this;
    for (this.active++; sim.injectsFaults; await sim.sleep(sim.random.between(1, 3_000))) await this.#visit(id);
    this.active--;
  }

  /** Connects and disconnects at once. However long the server takes to close, it has recorded the DISCONNECT by then. */
  async passBy(): Promise<void> {
    const { sim } = this;
    const will = `w${this.wills.size}`;
    this.wills.set(will, undefined);
    const connected = await connectSomewhere(sim, `passer ${will}`, {
      will: { topic: "will/passer", payload: will, qos: 2 },
    });
    if (connected === undefined) return;
    const { wire, node, node: { server } } = connected;
    await sim.sleep(sim.random.below(300));
    if (wire.isEnded) return;
    const [since, resets] = [sim.clock.now(), sim.resets];
    const ended = wire.disconnect();
    // Many clients do not wait. Their node then needs some time to tell the broker, and the broker a quorum.
    if (sim.random.chance(0.5)) {
      wire.drop();
      await sim.sleep(4 * CLOSE_MS);
    }
    await ended;
    const isConfirmed = server !== undefined && node.server === server && sim.resets === resets &&
      await wire.closeReason() === undefined;
    sim.note(
      `${will} has left ${node.name} after ${Math.round(sim.clock.now() - since)} ms; confirmed: ${isConfirmed}`,
    );
    if (isConfirmed) this.wills.set(will, 0);
  }

  async #visit(id: string): Promise<void> {
    const { sim } = this;
    const will = `w${this.wills.size}`;
    const topic = sim.random.pick(["will/Küche ☂", "will/captured"]);
    const sentAt = sim.clock.now();
    this.wills.set(will, undefined);
    const connected = await connectSomewhere(sim, id, { will: { topic, payload: will, qos: 2 } });
    if (connected === undefined) return;
    const { wire, node } = connected;
    const acceptedAt = sim.clock.now();
    sim.note(`${id} has the will ${will}`);
    this.wills.set(will, 1);
    if (sentAt > (this.#accepted.get(id)?.sentAt ?? -1)) this.#accepted.set(id, { sentAt, will });
    await sim.sleep(sim.random.pick([1, 500, 5_000]));
    const rival = this.#accepted.get(id)!;
    const isAlive = await wire.publish("nowhere", "").then(() => true, () => false);
    if (isAlive && rival.sentAt > acceptedAt) {
      throw new Violation("one connection", `${id} is served with ${will} after ${rival.will} was accepted`);
    }
    if (!isAlive || sim.random.chance(0.5)) return wire.drop();
    const [since, resets] = [sim.clock.now(), sim.resets];
    const wasOpen = !wire.isEnded;
    this.wills.set(will, undefined);
    await wire.disconnect();
    const isUndisturbed = wasOpen && node.isUp && sim.resets === resets && sim.clock.now() - since < CLOSE_MS;
    // A takeover may have ended the session while the DISCONNECT was on its way.
    if (isUndisturbed && !id.startsWith("twin") && await wire.closeReason() === undefined) this.wills.set(will, 0);
  }
}

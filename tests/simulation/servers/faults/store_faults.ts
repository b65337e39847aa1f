/**
 * Corrupts or deletes one node's message files while it is down. The node must repair them by itself, and no subscriber
 * may notice. This has its own random generator, so a simulation without it is unaffected.
 */
import type { Millis } from "../../../../src/protocol/units.ts";
import { StoreFailed } from "../../../../src/ports/store.ts";
import { SeededRandom } from "../../../support/seeded_random.ts";
import type { Host } from "../host.ts";
import { CHANNELS } from "../population.ts";
import type { ServerSimulation } from "../server_simulation.ts";

const DOWN = [1, 50, 400] as const;
const PAUSE: Millis = 30;

export class StoreFaults {
  /** The only host whose store is incomplete. */
  victim: Host | undefined;
  /** Until this time only subscribers may run into the corruption. */
  #lookAt: Millis = 0;
  readonly #sim: ServerSimulation;
  readonly #random: SeededRandom;

  constructor(sim: ServerSimulation, seed: number) {
    this.#sim = sim;
    this.#random = new SeededRandom(seed);
  }

  /** Repeatedly injects corruption during the fault phase, and checks whether it has been repaired. */
  plan(): void {
    const sim = this.#sim;
    const next = () => {
      if (this.victim !== undefined) {
        if (sim.clock.now() >= this.#lookAt) this.#look(this.victim);
      } else if (this.#random.chance(0.2)) this.#strike();
      sim.later(PAUSE, next);
    };
    sim.later(200, next);
  }

  #strike(): void {
    const random = this.#random;
    const host = random.pick([...this.#sim.hosts.values()]);
    if (!host.running || !this.#sim.operator.mayLose(host)) return;
    const folder = `/store/${random.pick(CHANNELS)}`;
    const files = host.files.tree(folder).filter(({ size }) => size > 0);
    if (files.length === 0) return;
    host.kill();
    this.victim = host;
    this.#lookAt = this.#sim.clock.now() + random.pick([0, 600, 1500]);
    host.isSpoiled = true;
    const data = files.filter(({ path }) => path.endsWith(".dat") && path.includes("/msgs."));
    const { path, size } = random.pick(data.length > 0 && random.chance(0.6) ? data : files);
    const kind = random.pick(["rot", "rot", "remove", "remove all"]);
    if (kind === "rot") host.files.rot(path, random.below(Math.ceil(size * 0.6)));
    else if (kind === "remove") host.files.remove(path);
    else host.files.removeTree(folder);
    this.#sim.note(`FAULT ${kind} ${path} of ${host.name}`);
    this.#sim.operator.startLater(host, random.pick(DOWN));
  }

  #look(host: Host): void {
    if (
      !host.running || host.node!.server === undefined || !CHANNELS.every((channel) => this.#isWhole(host, channel))
    ) {
      return;
    }
    this.victim = undefined;
    host.isSpoiled = false;
    host.compared.clear();
    this.#sim.note(`${host.name} has all messages again`);
  }

  /** Reads every message as a peer would, which detects any corruption. */
  #isWhole(host: Host, channel: string): boolean {
    const { history } = this.#sim;
    const server = host.node!.server!;
    const last = history.last(channel);
    if (last === 0) return true;
    const messages = server.recorder.channels.get(channel)?.messages;
    if (messages === undefined || messages.last < last) return false;
    if (messages.first > 1 && !history.isLimited) return false;
    try {
      for (let next = messages.first, before = 0; next <= last; before = next) {
        server.reader.readOwn(channel, next, last, Infinity, (sequence) => sequence === next && next++ > 0);
        if (next === before) return false;
      }
    } catch (error) {
      if (error instanceof StoreFailed) return false;
      throw error;
    }
    return server.losses.length === 0;
  }
}

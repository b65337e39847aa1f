/** Checks recovery after healing: all nodes hold the same data, and every subscriber has every message. */
import { Violation } from "../simulation.ts";
import { POISON } from "./dead_letters.ts";
import type { Host } from "./host.ts";
import { IDLE } from "./idle_channel.ts";
import { CHANNELS, type Reception } from "./population.ts";
import type { ServerSimulation } from "./server_simulation.ts";

export class Recovery {
  readonly #sim: ServerSimulation;

  constructor(sim: ServerSimulation) {
    this.#sim = sim;
  }

  /** Whether recovery is complete. */
  get isSettled(): boolean {
    if (!this.#sim.population.isSettled || !this.#sim.operator.isSettled) return false;
    if (this.#sim.steward?.isSettled === false) return false;
    if (this.#sim.storeFaults?.victim !== undefined) return false;
    const leader = this.#sim.leader();
    if (leader?.serving !== true) return false;
    for (const host of this.#sim.hosts.values()) {
      if (!host.running || host.seen.applied !== leader.seen.applied || !this.#holdsAll(host)) return false;
    }
    if (this.#sim.letters?.isComplete(leader) === false) return false;
    if (this.#sim.idleAfter > 0 && !this.#sim.idle.isSettled(leader, this.#sim.hosts.values())) return false;
    if (!this.#sim.population.receptions.every((each) => this.#isComplete(leader, each))) return false;
    // Flush now instead of waiting up to a second for the next report.
    leader.node!.journal!.flushReports();
    return this.#statesAgree();
  }

  #holdsAll(host: Host): boolean {
    return CHANNELS.every((channel) => this.#sim.history.heldBy(host, channel) === this.#sim.history.last(channel));
  }

  #isComplete(leader: Host, reception: Reception): boolean {
    const { channel, payloads } = reception;
    if (channel === POISON) return true;
    if (channel === IDLE) return this.#sim.idle.isComplete(leader, reception);
    const messages = leader.node!.server!.recorder.channels.get(channel)?.messages;
    if (messages === undefined) return true;
    const first = Math.max(1, messages.first, this.#sim.history.firsts.get(channel) ?? 0);
    for (let i = this.#sim.history.heldBy(leader, channel); i >= first; i--) if (!payloads.has(i)) return false;
    return true;
  }

  /** Once everything is reported, all nodes have the same clients, subscriptions and pending messages. */
  #statesAgree(): boolean {
    const states = [...this.#sim.hosts.values()].map((host) => host.node!.server!.machine.snapshot());
    return states.every((state) =>
      state.length === states[0]!.length && state.every((byte, i) => byte === states[0]![i])
    );
  }

  /** Compares all stores once more, from the beginning. */
  compare(): void {
    for (const host of this.#sim.hosts.values()) {
      if (!this.#holdsAll(host)) throw new Violation("stored once", `${host.name} lacks messages`);
      host.compared.clear();
      this.#sim.history.compare(host);
      this.#sim.idle.compare(host);
      this.#sim.steward?.compareStore(host);
    }
  }

  /** Describes what has not recovered, for the failure message. */
  get lack(): string {
    const hosts = [...this.#sim.hosts.values()].map((host) => {
      const { role, term, commit, applied } = host.seen;
      const what = host.up ? `${role} ${term} ${commit}/${applied} ${host.serving ? "serves" : ""}` : "down";
      return `${host.name} ${what} ${[...CHANNELS, IDLE].map((each) => lastOf(host, each))}`;
    });
    const { victim } = this.#sim.storeFaults ?? {};
    const spoiled = victim && `${victim.name} lacks messages`;
    const states = this.#sim.operator.isSettled && [...this.#sim.hosts.values()].every((host) => host.running)
      ? `states ${this.#statesAgree() ? "agree" : "differ"}`
      : "";
    return [
      ...hosts,
      this.#sim.population.lack,
      this.#sim.operator.lack,
      this.#sim.steward?.lack,
      this.#sim.letters?.lack,
      spoiled,
      states,
    ].join(
      "; ",
    );
  }
}

function lastOf(host: Host, channel: string): number {
  return host.node?.server?.recorder.channels.get(channel)?.messages.last ?? 0;
}

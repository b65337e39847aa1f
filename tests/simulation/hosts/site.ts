/** A simulation of hosts for tests that script their own faults. */
import type { Millis } from "../../../src/protocol/units.ts";
import { HostSimulation } from "./host_simulation.ts";
import type { SimulatedHost } from "./simulated_host.ts";

export class Site extends HostSimulation {
  /** The elapsed milliseconds during which a leader was serving. */
  served = 0;

  begin(): void {
    this.sockets.backsOff = true;
    for (const host of this.hosts) void host.start(this.hosts.filter((other) => other !== host), {});
    while (this.leader === undefined) this.pass(10);
    this.pass(5_000);
  }

  pass(duration: Millis): void {
    for (const end = this.clock.now() + duration; this.clock.now() < end;) {
      const before = this.clock.now();
      const isServed = this.leader !== undefined;
      this.clock.step(Math.min(end, before + 10));
      this.mustBeSound();
      if (isServed) this.served += this.clock.now() - before;
    }
  }

  cutOff({ name }: SimulatedHost, isLost: { readonly to: boolean; readonly from: boolean }): void {
    for (const other of this.hosts.filter((each) => each.name !== name)) {
      if (isLost.to) this.cut.add(`${other.name}>${name}`);
      if (isLost.from) this.cut.add(`${name}>${other.name}`);
    }
  }

  get followers(): SimulatedHost[] {
    return this.hosts.filter((host) => host !== this.leader);
  }
}

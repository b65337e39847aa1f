/** What the simulations of whole servers with MQTT ports share: the trace, background tasks and the result. */
import { MqttSite, type SiteOptions } from "../../support/mqtt/mqtt_site.ts";
import type { SimulationResult } from "../simulation.ts";

export abstract class SiteSimulation extends MqttSite {
  readonly trace: string[] = [];
  injectsFaults = true;
  /** Counts the faults that close client connections. */
  resets = 0;
  events = 0;
  digest = 0;

  constructor(options: SiteOptions, readonly traces: boolean) {
    super(options);
    for (const node of traces ? this.nodes : []) {
      node.onLine = (line) => this.trace.push(this.#stamped(`${node.name}: ${line}`));
    }
  }

  abstract script(): Promise<void>;

  async result(): Promise<SimulationResult> {
    const failure = await this.run(() => this.script()).then(() => undefined, (error: Error) => error);
    return { seed: this.random.seed, events: this.events, digest: this.digest, failure, trace: this.trace };
  }

  note(text: string): void {
    this.events++;
    const line = this.#stamped(text);
    for (let i = 0; i < line.length; i++) this.digest = Math.imul(this.digest ^ line.charCodeAt(i), 0x01000193) >>> 0;
    if (this.traces) this.trace.push(line);
  }

  /** Runs a task in the background. Its failure ends the simulation. */
  spawn(task: () => Promise<void>): Promise<void> {
    return task().catch((error) => void (this.failure ??= error));
  }

  guard(run: () => void): void {
    this.spawn(async () => run());
  }

  #stamped(text: string): string {
    return `${this.clock.now().toFixed(1).padStart(9)}  ${text}`;
  }
}

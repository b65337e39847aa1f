/** Backs up while devices replace their retained messages and keys, and checks that no current value is missing. */
import { Buffer } from "node:buffer";
import { backup } from "../../../src/commands/operator/backup/backup.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { Violation } from "../simulation.ts";
import { succeeded } from "./client.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

const DEVICES = 3;
const SESSION = "a returning device";

export class Backups {
  /** The newest acknowledged version of each value. A payload is `<name=version>`. */
  readonly #versions = new Map<string, number>();
  #last = 0;

  constructor(readonly sim: EdgeSimulation) {}

  async prepare(): Promise<void> {
    const { sim } = this;
    await sim.client.insist("STREAM.CREATE.KEYS", { name: "KEYS", subjects: ["keys.*"], max_msgs_per_subject: 1 });
    await sim.client.insist("STREAM.CREATE.PAGES", { name: "PAGES", subjects: ["pages.*"] });
    await sim.eventually("the first values", async () => {
      await this.#update(true);
      return this.#versions.size === 2 * DEVICES;
    });
  }

  async run(): Promise<void> {
    const { sim, sim: { random } } = this;
    for (let count = random.pick([1, 2]); count > 0; count--) {
      await sim.sleep(random.below(5_000));
      const [files, versions] = [new MemoryFiles(), new Map(this.#versions)];
      let isCopying = true;
      if (random.chance(0.5)) sim.spawn(() => this.#purgeDuring(files, () => isCopying));
      const disturbance = sim.spawn(async () => {
        while (isCopying && files.used === 0) await sim.sleep(10);
        await this.#update(random.chance(0.3));
        if (isCopying && random.chance(0.7)) await sim.faults.inject(sim.nodes.length > 1 ? "transfer" : "shutdown");
      });
      const { code, text } = await sim.client.command(backup, ["/backup"], random.pick(sim.nodes), files);
      isCopying = false;
      await disturbance;
      if (code === 0) this.#check(files, versions);
      if (code === 3 && !/channel/.test(text)) throw new Violation("backups are whole", `nothing is named: ${text}`);
    }
  }

  /** Without faults, one purge costs one attempt, however fast the keys change. */
  async runDuringPurge(): Promise<void> {
    const { sim } = this;
    const [files, versions] = [new MemoryFiles(), new Map(this.#versions)];
    let isCopying = true;
    const disturbances = [
      sim.spawn(() => this.#purgeDuring(files, () => isCopying)),
      sim.spawn(async () => {
        for (let i = 0; isCopying; i++, await sim.sleep(5)) await this.#putKey(i % DEVICES, ++this.#last);
      }),
    ];
    const { code, text } = await sim.client.command(backup, ["/backup"], sim.random.pick(sim.nodes), files);
    isCopying = false;
    await Promise.all(disturbances);
    if (code !== 0) throw new Violation("backups are whole", `after one purge, the exit code is ${code}: ${text}`);
    this.#check(files, versions);
  }

  /** The purged stream is the shortest, so a repeated attempt reads the streams in another order. */
  async #purgeDuring(files: MemoryFiles, isCopying: () => boolean): Promise<void> {
    const { sim } = this;
    await sim.client.request("pages.a", "old");
    while (isCopying() && files.used === 0) await sim.sleep(5);
    await sim.client.request("pages.a", "new");
    await sim.client.api("STREAM.PURGE.PAGES", { keep: 1 });
  }

  async #putKey(key: number, version: number): Promise<void> {
    const stored = await this.sim.client.request(`keys.${key}`, `<key${key}=${version}>`);
    if (succeeded(stored)) this.#versions.set(`key${key}`, version);
  }

  /** Each connection also replaces the record of its session. */
  async #update(hasKeys: boolean): Promise<void> {
    const { client } = this.sim;
    await client.mqtt(SESSION, PERSISTENT, async (wire) => {
      for (let i = 0; i < DEVICES; i++) {
        const version = ++this.#last;
        const [code] = await Promise.all([
          wire.publish(`state/${i}`, `<retained${i}=${version}>`, 1, { retain: true }),
          hasKeys && this.#putKey(i, version),
        ]);
        if (code < 0x80) this.#versions.set(`retained${i}`, version);
      }
    });
  }

  /** A backup holds payloads as they are, so the check needs no knowledge of its format. */
  #check(files: MemoryFiles, versions: ReadonlyMap<string, number>): void {
    const text = Buffer.from(files.durableBytes("/backup")).toString("latin1");
    const missing = [...versions].filter(([name, least]) =>
      ![...text.matchAll(new RegExp(`<${name}=(\\d+)>`, "g"))].some(([, version]) => Number(version) >= least)
    ).map(([name]) => name);
    if (!text.includes(`"clientId":"${SESSION}"`)) missing.push("a session");
    if (missing.length > 0) throw new Violation("backups are whole", `the exit code is 0, but it lacks ${missing}`);
  }
}

/** Three hosts with 128 MB and a quarter of a core each, and a round trip of 300 ms between them. All timeouts are defaults. */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { eventually } from "../support/deadline.ts";
import { smallHost } from "../support/processes/cpu_limit.ts";
import { Hosts } from "../support/processes/hosts.ts";
import { serverCommand, type ServerProcess } from "../support/processes/server_process.ts";
import type { Scenario } from "../support/scenario.ts";
import { reportSkip } from "../support/skips.ts";

export const NAMES = ["a", "b", "c"] as const;
const CORES = 0.25, MEMORY = 128 * 1024 * 1024;
/** Of one cable, in milliseconds. A round trip passes four cables between hosts, and two from a client. */
const DELAY = 75, JITTER = 15;

const python = ["python3", "/usr/bin/python3"].find((program) => {
  try {
    return new Deno.Command(program, { args: ["-c", "import paho.mqtt; open('/dev/net/tun')"] }).outputSync().success;
  } catch {
    return false;
  }
});
export const canMakeEdgeSite: boolean = python !== undefined;
if (!canMakeEdgeSite) reportSkip("the edge profile needs python3-paho-mqtt and /dev/net/tun");

/** Runs a Python script of this folder until the scenario ends. */
export function launchScript(fixture: Scenario, script: string, args: readonly (string | number)[]): ServerProcess {
  assert.ok(python);
  return fixture.launch(args.map(String), { command: [python, fileURLToPath(new URL(script, import.meta.url))] });
}

export class EdgeSite {
  readonly #running = new Map<string, ServerProcess>();

  private constructor(readonly fixture: Scenario, readonly hosts: Hosts) {}

  static async make(fixture: Scenario): Promise<EdgeSite> {
    const devices = NAMES.flatMap((name) => [`port-${name}`, `host-${name}`]);
    await launchScript(fixture, "slow_cables.py", [DELAY, JITTER, ...devices]).line(/^ready$/);
    const site = new EdgeSite(fixture, await Hosts.make(NAMES, true));
    // A server that has to transpile its sources needs more memory than the host has.
    await (await fixture.server(["-js", "-sd", "cache"])).server.kill();
    for (const name of NAMES) site.start(name);
    return site;
  }

  start(name: string): void {
    const { fixture, hosts } = this;
    Deno.writeTextFileSync(
      `${fixture.folder}/${name}.conf`,
      `server_name: ${name}
jetstream { store_dir: "${name}" }
mqtt { port: 1883 }
cluster { name: edge, listen: "0.0.0.0:6222", routes: [${NAMES.map((each) => `"nats://${hosts.address(each)}:6222"`)}] }
`,
    );
    const command = [...smallHost(fixture, CORES, MEMORY), ...hosts.command(name, serverCommand())];
    this.#running.set(name, fixture.launch(["-c", `${name}.conf`], { command }));
  }

  async stop(name: string, signal: Deno.Signal): Promise<void> {
    const process = this.#running.get(name);
    this.#running.delete(name);
    await process?.terminate(signal);
  }

  wipe(name: string): void {
    Deno.removeSync(`${this.fixture.folder}/${name}`, { recursive: true });
  }

  /** The nodes that serve as leaders. Fails if a node has exited by itself. */
  get leaders(): string[] {
    for (const [name, process] of this.#running) assert.ok(process.running, `node ${name} has exited`);
    return NAMES.filter((name) => this.#running.get(name)?.isPromoted);
  }

  leader(): Promise<string> {
    return eventually(() => this.leaders.length === 1 ? this.leaders[0] : undefined, "a single leader");
  }

  /** Runs an admin command through a node, and expects it to succeed. */
  async admin(name: string, ...args: string[]): Promise<void> {
    const command = this.fixture.launch([...args, "-s", `nats://${this.hosts.address(name)}:4222`]);
    assert.equal(await command.exit(), 0, `${args.join(" ")}: ${await command.output}${command.tail()}`);
  }
}

/** Whole servers, built from their command lines, on a virtual clock, network and disks. */
import { effectiveOptions } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { builtIns } from "../../../src/compose/built_ins.ts";
import type { Millis } from "../../../src/protocol/units.ts";
import type { System } from "../../../src/compose/registry.ts";
import { type RunningServer, serve } from "../../../src/compose/serve.ts";
import { deadline } from "../deadline.ts";
import { MemoryNet } from "./memory_bus.ts";
import { MemoryFiles } from "./memory_files.ts";
import { RecordingLog } from "../recording_log.ts";
import { SeededRandom } from "../seeded_random.ts";
import { ProcessClock, VirtualClock } from "./virtual_clock.ts";
import "./preloaded.ts";

/** The timeout of every wait here, in milliseconds. */
const MOST: Millis = 600_000;

export class VirtualServers {
  readonly clock = new VirtualClock();
  readonly net = new MemoryNet(this.clock);
  readonly random = new SeededRandom(1);
  readonly #disks = new Map<string, MemoryFiles>();

  /** Starts a server, or starts it again on what its disk holds. `config` is the text of the file that `-c` names. */
  start(name: string, args: readonly string[], config = ""): VirtualServer {
    const disk = this.#disks.get(name)?.afterKill() ?? new MemoryFiles();
    this.#disks.set(name, disk);
    return new VirtualServer(this, name, args, disk, config);
  }

  /** Advances time until the promise settles. */
  async pass<T>(something: Promise<T>): Promise<T> {
    let over = false;
    const end = () => void (over = true);
    something.then(end, end);
    await deadline(this.clock.until(() => over, MOST, "the end"), () => new Error("time stood still"));
    return something;
  }
}

export class VirtualServer {
  readonly log: RecordingLog;
  /** Resolves when the server is ready, or has begun to wait for its cluster. */
  readonly started: Promise<RunningServer>;
  readonly #clock: ProcessClock;
  readonly disk: MemoryFiles;

  constructor(servers: VirtualServers, name: string, args: readonly string[], disk: MemoryFiles, config = "") {
    this.disk = disk;
    this.#clock = new ProcessClock(servers.clock);
    const parsed = parseCommandLine(args, { read: () => config, env: () => undefined });
    if (parsed.kind !== "run") throw new Error(`${args.join(" ")} is no command line that starts a server`);
    const { debug, trace } = parsed.options.streaming;
    this.log = new RecordingLog({ debugging: debug, tracing: trace });
    const connect = (role: string) => servers.net.connect(`${name}-${role}`, this.#clock);
    const registry = builtIns().add("bus", "embedded", {
      start: () =>
        Promise.resolve({
          url: "nats://memory",
          connect,
          page: () => undefined,
          reload() {},
          close: () => Promise.resolve(),
        }),
    });
    const { log } = this;
    const system = { clock: this.#clock, random: servers.random.fork(), files: disk, log, natsLog: log };
    this.started = serve(effectiveOptions(parsed.options, () => undefined), {
      system: system as unknown as System,
      registry,
      runtime: "test",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: () => Promise.resolve(undefined),
      onFatal() {},
    });
  }

  /** As SIGKILL. */
  kill(): void {
    this.#clock.kill();
    this.disk.switchOff();
  }
}

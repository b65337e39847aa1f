/** Whole servers with MQTT ports, built from configuration files, on a virtual clock, network and disks. */
import assert from "node:assert/strict";
import { generate } from "mqtt-packet";
import { builtIns } from "../../../src/compose/built_ins.ts";
import type { System } from "../../../src/compose/registry.ts";
import { type RunningServer, serve } from "../../../src/compose/serve.ts";
import { effectiveOptions, type Options } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import type { Connection } from "../../../src/ports/network.ts";
import type { Millis, Nanos } from "../../../src/protocol/units.ts";
import { MemoryFiles, randomSurvival } from "../virtual/memory_files.ts";
import { inMacrotask } from "../virtual/microtasks.ts";
import { MqttWire } from "./mqtt_wire.ts";
import { NatsWire } from "../nats/nats_wire.ts";
import { RecordingLog } from "../recording_log.ts";
import { SeededRandom } from "../seeded_random.ts";
import { SocketNet, SocketProcess } from "../virtual/socket_net.ts";
import { ProcessClock, VirtualClock } from "../virtual/virtual_clock.ts";
import { loadReports } from "../../../src/server/mod.ts";
import { loadBridges } from "../../../src/server/mqtt/mod.ts";
import "../virtual/preloaded.ts";

await loadReports();
await loadBridges();

/** In virtual time. Only a script that hangs reaches it. */
const SCRIPT_TIMEOUT: Millis = 900_000;
/** Enough real turns of the event loop for the imports of one step of a start. */
const IMPORT_TURNS = 12;

const CURRENT = { serve, builtIns, parseCommandLine, effectiveOptions };
export type Program = typeof CURRENT;

export interface SiteOptions {
  /** 1 is a standalone server. */
  readonly nodes?: 1 | 3;
  readonly seed?: number;
  /** For a script that takes longer than usual in virtual time. */
  readonly timeout?: Millis;
  /** Added to the configuration, and to its `mqtt` block. */
  readonly config?: string;
  readonly mqtt?: string;
  /** Added to the `streaming` block of a cluster's nodes. */
  readonly streaming?: string;
  /** The memory limit that the servers are told, in bytes. */
  readonly memory?: number;
  /** What each process takes of it. */
  readonly ownMemory?: number;
}

/** The nodes of one cluster, or one standalone server. */
export interface NodeGroup {
  readonly nodes: readonly SiteNode[];
  readonly options: SiteOptions;
}

export class MqttSite {
  readonly clock = new VirtualClock();
  readonly net = new SocketNet(this.clock);
  readonly random: SeededRandom;
  readonly nodes: readonly SiteNode[];
  /** Standalone servers beside the site's own. */
  readonly #others: SiteNode[] = [];
  /** Partitioned links, as `from>to`. */
  readonly cut = new Set<string>();
  options: SiteOptions;
  /** Ends the script. */
  failure: unknown;
  /** Set it to let the imports that are in flight finish before time passes. */
  awaitsImports = false;

  constructor(options: SiteOptions = {}) {
    this.options = options;
    this.random = new SeededRandom(options.seed ?? 1);
    this.net.reaches = (from, to) => !this.cut.has(`${from}>${to}`);
    this.nodes = ["a", "b", "c"].slice(0, options.nodes ?? 1).map((name, i) => new SiteNode(this, name, i));
  }

  get leader(): SiteNode | undefined {
    return this.nodes.find(({ leads }) => leads);
  }

  get followers(): SiteNode[] {
    return this.nodes.filter((node) => node !== this.leader);
  }

  /** Starts the servers, and lets time pass until the script has ended. */
  async run(script: (site: MqttSite) => Promise<void>): Promise<void> {
    const { timeout = SCRIPT_TIMEOUT } = this.options;
    let isDone = false;
    for (const node of this.nodes) node.start();
    this.until(() => this.leader !== undefined).then(() => script(this))
      .then(() => isDone = true, (error) => this.failure ??= error);
    const isOver = () => isDone || this.failure !== undefined;
    try {
      while (!isOver()) {
        // An import needs the real event loop, even if its module is loaded.
        for (let i = 0; i < IMPORT_TURNS; i++) await new Promise((resolve) => setImmediate(resolve));
        await inMacrotask(() => {
          this.awaitsImports = false;
          this.clock.settleNow();
          while (!isOver() && !this.awaitsImports && !this.#all.some(({ isImporting }) => isImporting)) {
            assert.ok(this.clock.now() < timeout, "the script hangs");
            this.clock.step(timeout);
          }
        });
      }
      if (this.failure !== undefined) throw this.failure;
    } finally {
      for (const node of this.#all) node.kill();
    }
  }

  sleep(duration: Millis): Promise<void> {
    return new Promise((resolve) => this.clock.wakeAt(this.clock.now() + duration, resolve));
  }

  async until(condition: () => boolean | Promise<boolean>): Promise<void> {
    while (!await condition()) await this.sleep(50);
  }

  /** Starts a further, standalone server with its own configuration, such as a leaf node. */
  async startOther(name: string, config: string): Promise<SiteNode> {
    const node = new SiteNode(this, name, this.#all.length, config);
    this.#others.push(node);
    node.start();
    await this.until(() => node.leads);
    return node;
  }

  /** Adds a second cluster or server, which is not started. */
  addGroup(names: readonly string[], options: SiteOptions): NodeGroup {
    const group = { options, nodes: names.map((name, i) => new SiteNode(this, name, this.#all.length + i)) };
    for (const node of group.nodes) node.group = group;
    this.#others.push(...group.nodes);
    return group;
  }

  /** Starts a further, standalone server that shares no settings with the site. */
  async startApart(name: string, options: SiteOptions = {}): Promise<SiteNode> {
    const node = this.addGroup([name], options).nodes[0]!;
    node.start();
    await this.until(() => node.leads);
    return node;
  }

  get #all(): readonly SiteNode[] {
    return this.#others.length === 0 ? this.nodes : [...this.nodes, ...this.#others];
  }

  /** Stalls the disks of all nodes, and returns what resumes them. */
  stallDisks(): () => void {
    const syncs: (() => void)[] = [];
    for (const { files } of this.nodes) {
      files.hangs = true;
      files.onSync = (done) => void syncs.push(done);
    }
    return () => {
      for (const { files } of this.nodes) {
        files.hangs = false;
        files.onSync = (done) => done();
      }
      for (const done of syncs) done();
    };
  }

  /** Cuts a node off from the other nodes. Clients still reach it. */
  isolate({ name }: SiteNode): void {
    for (const other of this.nodes) this.cut.add(`${name}>${other.name}`).add(`${other.name}>${name}`);
  }

  /** Returns an accepted MQTT 5 connection to the first node. */
  connect(...args: Parameters<SiteNode["connect"]>): Promise<MqttWire> {
    return this.nodes[0]!.connect(...args);
  }
}

export class SiteNode {
  /** What the next process runs, if not the current sources. */
  program: Program | undefined;
  /** Set if it is not one of the site's own nodes. */
  group: NodeGroup | undefined;
  files = new MemoryFiles();
  log = new RecordingLog();
  clock: ProcessClock;
  server: RunningServer | undefined;
  isUp = false;
  /** Why the process has stopped itself. */
  fatal: string | undefined;
  /** Prepares the disk of each new process. */
  onDisk: (files: MemoryFiles) => void = () => {};
  onLine: ((line: string) => void) | undefined;
  readonly host: string;
  #sockets: SocketProcess | undefined;
  #isOpen = false;
  #clockError: Nanos = 0n;

  constructor(readonly site: MqttSite, readonly name: string, index: number, readonly ownConfig?: string) {
    this.host = `10.1.0.${index + 1}`;
    this.clock = new ProcessClock(site.clock);
  }

  get isImporting(): boolean {
    return this.isUp && !(this.#isOpen ||= this.log.count(/Recovering the state|The store is offline/) > 0);
  }

  get leads(): boolean {
    const last = this.log.lines.findLast((line) => /Streaming Server is ready|lost leadership/.test(line));
    return this.isUp && last?.endsWith("ready") === true;
  }

  start(...flags: string[]): void {
    const { site, files } = this;
    const clock = this.clock = new ProcessClock(site.clock);
    clock.shiftWall(this.#clockError);
    const network = this.#sockets = new SocketProcess(site.net, this.name, this.host, clock);
    const log = this.log = new RecordingLog();
    [this.isUp, this.#isOpen, this.fatal] = [true, false, undefined];
    log.onLine = this.onLine;
    this.onDisk(files);
    const fail = (reason: string) => {
      if (this.clock !== clock || !this.isUp) return;
      this.kill();
      this.fatal = reason;
    };
    const usage = () => ({ memory: 0, memoryLimit: site.options.memory, cores: 0, cpu: 0 });
    const ownMemory = () => site.options.ownMemory ?? 0;
    const { serve, builtIns } = this.program ?? CURRENT;
    serve(this.#options(flags), {
      system: {
        clock,
        random: site.random.fork(),
        files,
        network,
        log,
        natsLog: log,
        usage,
        ownMemory,
      } as unknown as System,
      registry: builtIns(),
      runtime: "test",
      openFiles: () => ({ open: 0, max: 0 }),
      monitor: () => Promise.resolve(undefined),
      // A node that was removed shuts down as it does after a signal.
      onFatal: (reason, code) => code === 0 ? void this.shutDown()?.then(() => fail(reason)) : fail(reason),
    }).then((server) => this.clock === clock && (this.server = server), (error) => fail(String(error)));
  }

  /** Sets the host's wall clock to this distance from the true time. It stays so across restarts. */
  setClockError(error: Nanos): void {
    this.clock.shiftWall(error - this.#clockError);
    this.#clockError = error;
  }

  /** As SIGKILL. With `isPowerLoss` each change that was not synced survives by chance. */
  kill(isPowerLoss = false): void {
    if (!this.isUp) return;
    const { files, site: { random } } = this;
    this.isUp = false;
    this.server = undefined;
    this.clock.kill();
    this.#sockets?.kill();
    this.files = isPowerLoss ? files.afterCrashWithinLimits(randomSurvival(random)) : files.afterKill();
    this.files.capacity = files.capacity;
    this.files.fileLimit = files.fileLimit;
    files.switchOff();
  }

  /** The last flush may find the disk full. The program then exits with that error. */
  shutDown(): Promise<void> | undefined {
    return this.server?.stop().catch((error) => assert.equal(error.code, "full", error));
  }

  async stop(): Promise<void> {
    await this.shutDown();
    this.kill();
  }

  /** Loses power, and resolves when a leader serves again. */
  async restart(): Promise<void> {
    this.kill(true);
    this.start();
    await this.site.until(() => this.server !== undefined && this.site.leader !== undefined);
  }

  reload(changes: SiteOptions): Promise<void> {
    this.site.options = { ...this.site.options, ...changes };
    return this.server!.reload(this.#options());
  }

  // deno-lint-ignore no-explicit-any
  async page(path: string, query = ""): Promise<any> {
    return JSON.parse((await this.server!.page(path, new URLSearchParams(query)))!.body);
  }

  /** Returns the value of a metric that has one series. */
  async metric(name: string): Promise<number> {
    const { body } = (await this.server!.page("/metrics", new URLSearchParams()))!;
    return Number(new RegExp(`^${name}\\S* (\\S+)$`, "m").exec(body)?.[1]);
  }

  /** `from` names the client's host, for partitions. */
  dial(port: number, from = "client"): Promise<Connection> {
    const { net, clock } = this.site;
    return new SocketProcess(net, from, "10.2.0.1", new ProcessClock(clock)).dial({ host: this.host, port });
  }

  /** Returns the connection after its CONNACK, whatever that says. */
  async tryConnect(clientId: string, more: object = {}, version: 3 | 4 | 5 = 5): Promise<MqttWire> {
    const wire = new MqttWire(await this.dial(1883), version);
    wire.sendConnect(clientId, more);
    wire.connack = await wire.next("connack");
    return wire;
  }

  /** Resolves when the server has closed the connection without a CONNACK. */
  async connectInVain(clientId: string, more: object = {}): Promise<void> {
    const connection = await this.dial(1883);
    await connection.write(generate({ cmd: "connect", protocolVersion: 5, clientId, ...more }, { protocolVersion: 5 }));
    assert.equal(await connection.read(new Uint8Array(1)), 0);
  }

  async connect(clientId: string, more: object = {}, version: 3 | 4 | 5 = 5): Promise<MqttWire> {
    const wire = await this.tryConnect(clientId, more, version);
    assert.equal(wire.connack.reasonCode ?? wire.connack.returnCode, 0, JSON.stringify(wire.connack));
    return wire;
  }

  async nats(login: object = {}): Promise<NatsWire> {
    const wire = new NatsWire(await this.dial(4222), login);
    await wire.flush();
    return wire;
  }

  #options(flags: string[] = []): Options {
    const { nodes, options: { mqtt = "", streaming = "", config: shared = "" } } = this.group ?? this.site;
    const config = this.ownConfig ?? shared;
    const others = this.ownConfig === undefined ? nodes.filter((node) => node !== this) : [];
    const cluster = others.length === 0 ? "" : `
      cluster { name: site, listen: "${this.host}:6222", routes: [${
      others.map(({ host }) => `"nats://${host}:6222"`)
    }] }
      streaming { ${streaming}
 cluster { node_id: ${this.name}, peers: [${others.map(({ name }) => name)}] } }`;
    const text =
      `host: "${this.host}"\njetstream { store_dir: "/data" }\nmqtt { port: 1883\n${mqtt} }\n${config}${cluster}`;
    // Any other file is empty.
    const read = (path: string) => path === "x.conf" ? text : "";
    const { parseCommandLine, effectiveOptions } = this.program ?? CURRENT;
    const parsed = parseCommandLine(["-c", "x.conf", ...flags], { read, env: () => undefined });
    assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
    return effectiveOptions(parsed.options, () => undefined);
  }
}

/** Declares a test whose script runs on a new site. */
export function siteTest(name: string, options: SiteOptions, script: (site: MqttSite) => Promise<void>): void {
  Deno.test(name, async () => {
    const site = new MqttSite(options);
    await site.run(script).catch((error) => {
      for (const { name, log, fatal } of site.nodes) console.error(name, fatal ?? "", log.lines.slice(-8));
      throw error;
    });
  });
}

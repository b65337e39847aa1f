/**
 * Follows a page of the manual: saves its files, runs its commands and compares their output with the page's. Ports are
 * mapped to free ones, hosts to directories on this machine, and programs to those of this repository.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { connect, type NatsConnection, type NodeConnectionOptions } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { natsServerPath } from "../../support/processes/nats_server.ts";
import { freeClusterPort, freePort } from "../../support/ports.ts";
import { findProgram } from "../../support/processes/programs.ts";
import type { Scenario } from "../../support/scenario.ts";
import { type LaunchOptions, serverCommand, type ServerProcess } from "../../support/processes/server_process.ts";
import type { ClientOptions, StanClient } from "../../support/stan/stan_client.ts";
import { type Block, commandsOf, EACH, wordsOf } from "./page.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/** A streaming server has started when it serves, is a standby, or has logged its cluster start report. */
export const UP = /Streaming Server is ready$|Starting in standby mode$|cluster start report:$/;

/** Flags with which the server exits by itself. */
const ONE_SHOT = /^--?(v|version|h|help|help_tls|check|sl|signal|cluster_force_members)(=|$)/;

/** Commands that run until they are stopped. */
const FOLLOWING = /^nats-streaming-server jetstream copy (?!.*--once)/;

/** A page uses a third-party program that is not installed. */
export class ProgramMissing extends Error {
  override readonly name = "ProgramMissing";
}

/** Throws {@link ProgramMissing} unless all of these are installed. */
export function requirePrograms(...programs: readonly string[]): void {
  const missing = programs.find((program) => findProgram(program) === undefined);
  if (missing !== undefined) throw new ProgramMissing(missing);
}

type Step = (reader: Reader) => Promise<unknown>;

export interface ReaderOptions {
  /** Establishes what the page assumes. */
  readonly setUp?: Step;
  /** By section: performs what the text describes in words, before the section's first block. */
  readonly begin?: Readonly<Record<string, Step>>;
  /** The same, by the prefix of the command that follows. */
  readonly before?: Readonly<Record<string, Step>>;
  /** The hosts that "on each host" refers to. */
  readonly hosts?: readonly string[];
  /** The program that `nats-streaming-server` stands for; the sources or the binary under test unless given. */
  readonly command?: readonly string[];
  /** Prefixes of commands that are not run. */
  readonly skipped?: readonly string[];
  /** Quoted lines that contain one of these are not expected in the output. */
  readonly unseen?: readonly string[];
}

/** What a server's flags and configuration file say. */
interface Settings {
  /** The store directory, relative to the reader's; empty for a memory store. */
  readonly store: string;
  /** The embedded NATS server's port; empty with an external one. */
  readonly port: string;
  readonly monitorPort: string;
  /** The configuration file sets a monitoring address. */
  readonly isMonitored: boolean;
  readonly clustered: boolean;
}

/** A STAN client of port 4222 on a host. */
interface StanOptions extends ClientOptions {
  readonly host?: string;
}

interface Running extends Settings {
  readonly process: ServerProcess;
  /** The log line that says that it has started. */
  readonly up: RegExp;
}

export class Reader {
  readonly fixture: Scenario;
  readonly #options: ReaderOptions;
  readonly #ports = new Map<string, number>();
  readonly #hosts = new Set<string>();
  #running: Running[] = [];
  /** Launched but not awaited yet, because the nodes of a cluster need each other to start. */
  #starting: Running[] = [];
  /** Stands for the first port of `local-cluster`. */
  #localClusterPort: number | undefined;
  #section = "";
  #clients = 0;
  /** The output of the last block's commands, and the number of lines that each server had logged before it. */
  #printed: string[] = [];
  #seen = new Map<ServerProcess, number>();

  constructor(fixture: Scenario, options: ReaderOptions = {}) {
    this.fixture = fixture;
    this.#options = options;
    for (const host of options.hosts ?? []) {
      this.#hosts.add(host);
      Deno.mkdirSync(this.#folder(host));
    }
    Deno.mkdirSync(`${fixture.folder}/bin`);
    this.#provide("nats-streaming-server", this.#command);
    this.#provide("deno", [Deno.execPath()]);
  }

  get #command(): readonly string[] {
    return this.#options.command ?? serverCommand();
  }

  /** Throws {@link ProgramMissing}, and errors that name the block. */
  async follow(block: Block): Promise<void> {
    try {
      if (block.section !== this.#section) await this.#options.begin?.[block.section]?.(this);
      this.#section = block.section;
      if (block.language === "sh") await this.type(block.text, block.host);
      else if (block.file !== undefined) this.save(block.file, block.text, block.host);
      else if (block.language === "text") await this.#compare(block.text);
    } catch (error) {
      if (error instanceof ProgramMissing) throw error;
      throw new Error(`${block.place}: ${error instanceof Error ? error.message : error}`, { cause: error });
    }
  }

  /** Runs commands in order, and waits until the servers that they launched have started. */
  async type(text: string, on = ""): Promise<void> {
    this.#printed = [];
    this.#seen = new Map(this.fixture.servers.map((process) => [process, process.lines.length]));
    for (const command of commandsOf(text)) {
      if (this.#options.skipped?.some((prefix) => command.startsWith(prefix))) continue;
      for (const [prefix, step] of Object.entries(this.#options.before ?? {})) {
        if (command.startsWith(prefix)) await step(this);
      }
      for (const host of on === EACH ? this.#hosts : [on]) await this.#run(this.#localize(command, host), host);
    }
    await this.#allAreUp();
  }

  /** Runs a command on each host, and waits for the servers only after the last. */
  async typeOnHosts(commands: Readonly<Record<string, string>>): Promise<void> {
    for (const [host, command] of Object.entries(commands)) await this.#run(this.#localize(command, host), host);
    await this.#allAreUp();
  }

  /** Returns the local port that stands for a page's port on a host. */
  port(port: number | string, host = "localhost"): number {
    const name = `${host}:${port}`;
    const known = this.#ports.get(name) ?? freePort();
    this.#ports.set(name, known);
    return known;
  }

  /** Connects a NATS client to port 4222 of a host. */
  connect({ host, ...options }: NodeConnectionOptions & { readonly host?: string } = {}): Promise<NatsConnection> {
    return connect({ ...options, servers: `localhost:${this.port(4222, host)}` });
  }

  /** Publishes a message with a STAN client. */
  async publish(text: string, as: StanOptions = {}, channel = "foo"): Promise<void> {
    const client = await this.#client(as);
    await client.publish(channel, text);
    await client.close();
  }

  /** Asserts that a channel begins with these messages. */
  async read(texts: readonly string[], as: StanOptions = {}, channel = "foo"): Promise<void> {
    const client = await this.#client(as);
    const subscription = await client.subscribe(channel, { start: "first" });
    const messages = await subscription.takeDistinct(texts.length);
    assert.deepEqual(messages.map(({ text }) => text), texts);
    await client.close();
  }

  /** Waits until every server with a file store has `count` messages. */
  async spread(count: number): Promise<void> {
    for (const { store, monitorPort } of this.#running.filter((one) => one.store !== "")) {
      const page = `http://127.0.0.1:${monitorPort}/streaming/serverz`;
      const holdsAll = async () => (await (await fetch(page)).json()).total_msgs === count || undefined;
      await eventually(holdsAll, `${count} messages in ${store}`);
    }
  }

  /** Waits until no server has an error or a warning. The metrics have the findings of `doctor`, and need no login. */
  async assertHealthy(): Promise<void> {
    for (const { monitorPort } of this.#running.filter(({ up, monitorPort }) => up === UP && monitorPort !== "")) {
      let problems: string[] = [];
      await eventually(async () => {
        // The page may have ended this server. It has no influence on the free disk space.
        const metrics = await fetch(`http://127.0.0.1:${monitorPort}/metrics`).then((reply) => reply.text(), () => "");
        problems = metrics.match(/^nss_problem(?!.*code="disk_low").*/gm) ?? [];
        return problems.length === 0 || undefined;
      }, "health").catch(() => assert.fail(problems.join("\n")));
    }
  }

  /** Retries, because a cluster may be electing a leader. */
  #client({ host, ...options }: StanOptions): Promise<StanClient> {
    const connect = () => {
      this.#clients += 1;
      const url = `nats://127.0.0.1:${this.port(4222, host)}`;
      return this.fixture.client(url, `reader-${this.#clients}`, options).catch(() => undefined);
    };
    return eventually(connect, "a client's connection");
  }

  /** Kills the servers of these stores and deletes the stores. */
  async lose(...stores: readonly string[]): Promise<void> {
    const isLost = ({ store }: Settings) => stores.some((lost) => `${lost}/`.startsWith(`${store}/`));
    for (const { process } of this.#take(isLost)) await process.kill();
    for (const store of stores) Deno.removeSync(`${this.fixture.folder}/${store}`, { recursive: true });
  }

  /** Stops servers as a service manager does. */
  async stop(which: (running: Settings) => boolean = () => true): Promise<void> {
    for (const { process } of this.#take(which)) {
      try {
        process.signal("SIGTERM");
      } catch {
        // The process has already exited.
      }
      await process.exit();
    }
  }

  #take(which: (running: Settings) => boolean): Running[] {
    const taken = this.#running.filter(which);
    this.#running = this.#running.filter((one) => !taken.includes(one));
    return taken;
  }

  /** Saves a page's file on one host, or on all with {@link EACH}. */
  save(file: string, text: string, host = ""): void {
    for (const one of host === EACH ? this.#hosts : [host]) {
      if (one !== "") this.#hosts.add(one);
      Deno.mkdirSync(this.#folder(one), { recursive: true });
      Deno.writeTextFileSync(`${this.#folder(one)}/${file}`, `${this.#localize(text, one)}\n`);
    }
  }

  /** Copies files of the reader's folder to every host. */
  copyToHosts(...files: readonly string[]): void {
    for (const file of files) {
      for (const host of this.#hosts) {
        Deno.copyFileSync(`${this.fixture.folder}/${file}`, `${this.#folder(host)}/${file}`);
      }
    }
  }

  /** Puts a program where the reader's shell finds it. */
  #provide(name: string, command: readonly string[]): void {
    const text = `#!/bin/sh\nexec ${command.map((word) => `'${word}'`).join(" ")} "$@"\n`;
    Deno.writeTextFileSync(`${this.fixture.folder}/bin/${name}`, text, { mode: 0o755 });
  }

  async #run(typed: string, host: string): Promise<void> {
    const command = typed.replaceAll("$(hostname)", host).replace(/ &$/, "");
    const words = wordsOf(command);
    const assignments = words.splice(0, words.findIndex((word) => !/^\w+=/.test(word)));
    const env = Object.fromEntries(assignments.map((word) => [word.split("=")[0]!, word.replace(/^\w+=/, "")]));
    const [program = "", ...args] = words;
    const isCommand = args[0]?.startsWith("-") === false || args.some((word) => ONE_SHOT.test(word));
    const isStreaming = program === "nats-streaming-server" && !isCommand;
    if (isStreaming) return await this.#start(args, host, { env });
    if (args[0] === "local-cluster") return this.#startLocalCluster(args);
    if (FOLLOWING.test(command)) return await this.#follow(args);
    await this.#allAreUp();
    if (program === "nats-server") await this.#startNats(args, host);
    else await this.#shell(command, program, host);
  }

  /** Does not wait, because the page's next command must. */
  #startLocalCluster(args: readonly string[]): void {
    const process = this.fixture.launch(args, { command: this.#command });
    const settings = { store: "", port: "", monitorPort: "", isMonitored: true, clustered: true };
    this.#running.push({ ...settings, process, up: UP });
  }

  /** Launches a command that runs until it is stopped. */
  async #follow(args: readonly string[]): Promise<void> {
    const process = this.fixture.launch([...args, "-nats_server", `nats://localhost:${this.port(4222)}`]);
    await process.line(/until this command is ended$/);
  }

  /** First stops any server with the same store or port, as the page's text tells the reader to. */
  async #start(args: readonly string[], host: string, how: LaunchOptions): Promise<void> {
    const cwd = this.#folder(host);
    const file = valueOf(args, "-c");
    const settings = this.#settings(args, file === "" ? "" : Deno.readTextFileSync(`${cwd}/${file}`), host);
    const { store, port, monitorPort } = settings;
    await this.stop((one) => (store !== "" && one.store === store) || (port !== "" && one.port === port));
    const isStreaming = how.command === undefined;
    const monitoring = settings.isMonitored ? [] : ["-m", monitorPort];
    const own = isStreaming ? ["-p", port || "-1", ...monitoring] : [];
    const process = this.fixture.launch(["-a", "127.0.0.1", ...own, ...args], { cwd, command: this.#command, ...how });
    this.#starting.push({ ...settings, process, up: isStreaming ? UP : /Server is ready$/ });
  }

  async #allAreUp(): Promise<void> {
    const started = this.#starting.splice(0);
    this.#running.push(...started);
    for (const { process, up } of started) await process.line(up);
    if (started.some(({ clustered }) => clustered)) await this.#hasLeader();
  }

  /** Without nats-server, the embedded server of an unrelated streaming server stands in where it can. */
  async #startNats(args: readonly string[], host: string): Promise<void> {
    if (natsServerPath !== undefined) return await this.#start(args, host, { command: [natsServerPath] });
    if (!args.includes("-c") && !args.includes("-js")) {
      return await this.#start(["-cid", "nats-only", ...args], host, {});
    }
    throw new ProgramMissing("nats-server");
  }

  #settings(args: readonly string[], config: string, host: string): Settings {
    const folder = valueOf(args, "-dir") || valueOf(args, "-sd") || (/(?:\b|_)dir: "?([\w-]+)/.exec(config)?.[1] ?? "");
    const port = valueOf(args, "-p") ||
      (/^port: (\d+)/m.exec(config)?.[1] ?? String(this.port(4222, host || undefined)));
    return {
      store: host === "" || folder === "" ? folder : `${host}/${folder}`,
      port: args.includes("-nats_server") || config.includes("nats_server_url") ? "" : port,
      monitorPort: valueOf(args, "-m") || String(this.port(8222, `${host} ${folder}`)),
      isMonitored: /^https?: /m.test(config),
      clustered: args.includes("-clustered") || args.includes("-routes") || /^ *cluster \{/m.test(config),
    };
  }

  async #shell(command: string, program: string, host: string): Promise<void> {
    if (!["nats-streaming-server", "deno", "node", "while"].includes(program)) requirePrograms(program);
    // Scripts get their packages from the import map. Type checks would take longer than the examples.
    const text = this.#addressed(command, host)
      .replace(/^node /, `'${Deno.execPath()}' run --quiet -A --config '${root}deno.json' `)
      .replace(/^deno test /, "deno test --no-check ");
    const { code, stdout, stderr } = await new Deno.Command("sh", {
      args: ["-ec", text],
      cwd: this.#folder(host),
      env: {
        PATH: `${this.fixture.folder}/bin:${Deno.env.get("PATH")}`,
        NATS_URL: `nats://127.0.0.1:${this.port(4222)}`,
        NO_COLOR: "1",
      },
      stdin: "null",
    }).output();
    const printed = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.equal(code, 0, `${command} ended with ${code}:\n${printed.slice(-2_000)}`);
    this.#printed.push(...printed.split("\n"));
  }

  /** Points an admin command that would use the default port at the mapped one. */
  #addressed(command: string, host: string): string {
    if (/ -(nats_server|c|s) /.test(command)) return command;
    const adminCommand =
      /\bnats-streaming-server (channel|sub|pub|read|client|cluster|jetstream|backup|restore|bench|doctor) [^|>]*[^|> ]/;
    const port = this.port(4222, host || "localhost");
    return command.replace(adminCommand, (typed) => `${typed} -nats_server nats://localhost:${port}`);
  }

  /** Waits for each line in a server's log or a command's output. `…` matches anything. */
  async #compare(text: string): Promise<void> {
    for (const line of text.split("\n")) {
      if (line === "" || this.#options.unseen?.some((part) => line.includes(part))) continue;
      const parts = line.split("…").map((part) => part.replaceAll(/[.*+?^${}()|[\]\\]/g, "\\$&"));
      const wanted = new RegExp(`(^|\\d )\\s*${parts.join(".*")}$`);
      const come = () => this.#newLines().some((each) => wanted.test(each)) || undefined;
      await eventually(come, `the line "${line}"`).catch((error) => {
        throw new Error(`${error.message}; there were:\n${this.#newLines().slice(-40).join("\n")}`);
      });
    }
  }

  #newLines(): string[] {
    const logged = this.fixture.servers.flatMap((process) => process.lines.slice(this.#seen.get(process) ?? 0));
    return [...logged, ...this.#printed];
  }

  #hasLeader(): Promise<true> {
    const last = ({ lines }: ServerProcess) => lines.findLast((line) => /(promotion|stepdown) actions$/.test(line));
    const leads = ({ process }: Running) =>
      process.running && last(process)?.endsWith("finished leader promotion actions");
    return eventually(() => this.#running.some(leads) || undefined, "a leader");
  }

  #folder(host: string): string {
    return host === "" ? this.fixture.folder : `${this.fixture.folder}/${host}`;
  }

  /** Replaces the page's hosts and ports with local ones. */
  #localize(text: string, host: string): string {
    return text
      .replaceAll(/\b(host\d):(\d{4})\b/g, (_, name, port) => `127.0.0.1:${this.port(port, name)}`)
      .replaceAll("0.0.0.0", "127.0.0.1")
      .replaceAll(/\b4300\b/g, () => String(this.#localClusterPort ??= freeClusterPort()))
      .replaceAll(
        /(?<![\w.])(?:[468]2[2-9]\d|[18]883|7422|8443|3128)(?![\w.])/g,
        (port) => String(this.port(port, host || "localhost")),
      );
  }
}

function valueOf(args: readonly string[], flag: string): string {
  return args.includes(flag) ? args[args.indexOf(flag) + 1] ?? "" : "";
}

/** `local-cluster`: runs three nodes on this machine, each in a process of its own, until it is interrupted. */
import { type Command, CommandFailed, type CommandIo, type OwnProcess, PROGRAM } from "./command.ts";
import { optionIn } from "./typed_options.ts";

const NAMES = ["n1", "n2", "n3"] as const;
const HOST = "127.0.0.1";
/** A node's route and monitoring ports are this far above its client port. */
const ROUTE_OFFSET = 2_000;
const MONITOR_OFFSET = 4_000;
const PORT_MAX = 65_535 - MONITOR_OFFSET - (NAMES.length - 1);
/** The log lines of a node that explain a failed start. */
const TAIL_MAX = 5;
/** The log lines that are shown without `--verbose`. */
const NOTABLE = /\[(WRN|ERR|FTL)\]|server became leader/;

interface Settings {
  readonly port: number;
  readonly directory: string;
  readonly isVerbose: boolean;
}

export const localCluster: Command = {
  name: "local-cluster",
  usage: "[--port <port>] [--dir <directory>] [--verbose]",
  summary: "Run a three-node JetStream cluster on this machine, for trials and development",
  details: [
    "",
    "  --port <port>     The first of three client ports (default: 4222). Routes use the ports",
    `                    ${ROUTE_OFFSET} higher, and the status pages those ${MONITOR_OFFSET} higher`,
    "  --dir <directory> Where the nodes keep their data (default: cluster-data)",
    "  --verbose         Print every log line, not only warnings, errors and leader changes",
    "",
    "The nodes listen on loopback only and need no password. Ctrl+C stops all three.",
  ],
  options: { port: "value", dir: "value", verbose: "flag" },
  needsNoArguments: true,
  async run(args, io) {
    const { startOwnProgram: start } = io;
    if (start === undefined) throw new CommandFailed("this program cannot start processes");
    return await new LocalCluster(settingsOf(args), io, start).run();
  },
};

/** Throws CommandFailed. */
function settingsOf(args: readonly string[]): Settings {
  const given = new Map<string, string>();
  const rest = [...args];
  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    const { name = "", value } = optionIn(argument) ?? {};
    if (name === "verbose" && value === undefined) given.set(name, "");
    else if (name === "port" || name === "dir") {
      const text = value ?? rest.shift() ?? "";
      if (text === "") throw new CommandFailed(`--${name} needs a value`, true);
      given.set(name, text);
    } else throw new CommandFailed(`${JSON.stringify(argument)} is an unexpected argument`, true);
  }
  const port = given.get("port") ?? "4222";
  if (!/^[1-9]\d*$/.test(port) || Number(port) > PORT_MAX) {
    throw new CommandFailed(`--port must be a number from 1 to ${PORT_MAX}`, true);
  }
  return { port: Number(port), directory: given.get("dir") ?? "cluster-data", isVerbose: given.has("verbose") };
}

function argumentsOf({ port, directory }: Settings, name: string, index: number): string[] {
  const route = (i: number) => `nats://${HOST}:${port + ROUTE_OFFSET + i}`;
  return [
    ...["-js", "-sd", `${directory}/${name}`, "-server_name", name],
    ...["-a", HOST, "-p", `${port + index}`, "-m", `${port + MONITOR_OFFSET + index}`],
    ...["-cluster_name", "local", "-cluster", route(index), "-routes", NAMES.map((_, i) => route(i)).join()],
  ];
}

interface LocalNode {
  readonly name: string;
  readonly args: readonly string[];
  readonly child: OwnProcess;
  readonly tail: string[];
}

class LocalCluster {
  readonly #settings: Settings;
  readonly #io: CommandIo;
  readonly #nodes: readonly LocalNode[];
  /** The nodes that have logged a membership of three voters. */
  readonly #joined = new Set<string>();
  #hasLeader = false;
  #state: "starting" | "running" | "stopping" = "starting";

  constructor(settings: Settings, io: CommandIo, start: NonNullable<CommandIo["startOwnProgram"]>) {
    this.#settings = settings;
    this.#io = io;
    this.#nodes = NAMES.map((name, index) => {
      const args = argumentsOf(settings, name, index);
      const tail: string[] = [];
      return { name, args, tail, child: start(args, (line) => this.#logged(name, tail, line)) };
    });
  }

  /** Resolves with the exit code when all nodes have ended. */
  async run(): Promise<number> {
    void this.#io.interrupted().then(() => this.#stop());
    const codes = await Promise.all(this.#nodes.map(async (node) => this.#ended(node, await node.child.ended)));
    return this.#state === "stopping" ? Math.max(...codes) : 1;
  }

  #logged(name: string, tail: string[], line: string): void {
    if (tail.push(line) > TAIL_MAX) tail.shift();
    // While the nodes start, they report that they cannot reach each other yet.
    const isShown = this.#settings.isVerbose || (this.#state === "running" && NOTABLE.test(line));
    if (isShown) this.#io.printError(`${name} | ${line}\n`);
    if (this.#state !== "starting") return;
    if (/cluster members: \w+, \w+, \w+$/.test(line)) this.#joined.add(name);
    this.#hasLeader ||= line.endsWith("finished leader promotion actions");
    if (!this.#hasLeader || this.#joined.size < NAMES.length) return;
    this.#state = "running";
    this.#io.printError(this.#introduction());
  }

  #introduction(): string {
    const { port, directory } = this.#settings;
    const rows = this.#nodes.map(({ name, child }, i) =>
      `  ${name}  nats://${HOST}:${port + i}  http://${HOST}:${port + MONITOR_OFFSET + i}/  process ${child.pid}`
    );
    return [
      `The cluster is ready, with its data in ${directory}. Clients can connect to any node:`,
      ...rows,
      "Kill one process to try a failover. Ctrl+C stops all three.",
      "",
    ].join("\n");
  }

  /** Returns 1 if the node has failed the start, and otherwise 0. */
  #ended({ name, args, tail }: LocalNode, how: string): number {
    if (this.#state === "stopping") return 0;
    if (this.#state === "running") {
      const words = args.map((word) => /^[\w./:,-]+$/.test(word) ? word : JSON.stringify(word));
      this.#io.printError(`${name} has ended (${how}). To start it again:\n  ${PROGRAM} ${words.join(" ")}\n`);
      return 0;
    }
    const lines = tail.map((line) => `${name} | ${line}\n`).join("");
    this.#io.printError(`${lines}local-cluster: ${name} did not start (${how}); see --port and --dir in -h\n`);
    this.#stop();
    return 1;
  }

  #stop(): void {
    this.#state = "stopping";
    for (const { child } of this.#nodes) child.stop();
  }
}

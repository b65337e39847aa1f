/**
 * The subcommands of the program, e.g. `inspect`.
 * Knows how to assemble a server without running it, and the files that a server leaves.
 * Must not access the system directly: all I/O goes through {@link CommandIo}.
 */
import { FileFailed } from "../ports/files.ts";
import { type Command, CommandFailed, type CommandIo, PROGRAM } from "./command.ts";
import { ADMIN_OPTIONS, firstWord } from "./typed_options.ts";

export type { CommandIo } from "./command.ts";

/** Loaded lazily, because a server's start needs none of them. */
const commands: ReadonlyMap<string, () => Promise<Command>> = new Map<string, () => Promise<Command>>([
  ["local-cluster", async () => (await import("./local_cluster.ts")).localCluster],
  ["doctor", async () => (await import("./operator/mod.ts")).doctor],
  ["inspect", async () => (await import("./inspect.ts")).inspect],
  ["export-go", async () => (await import("./export_go.ts")).exportGo],
  ["backup", async () => (await import("./operator/mod.ts")).backup],
  ["restore", async () => (await import("./operator/mod.ts")).restore],
  ["channel", async () => (await import("./operator/mod.ts")).channel],
  ["sub", async () => (await import("./operator/mod.ts")).sub],
  ["pub", async () => (await import("./operator/mod.ts")).pub],
  ["read", async () => (await import("./operator/mod.ts")).read],
  ["cluster", async () => (await import("./operator/mod.ts")).cluster],
  ["client", async () => (await import("./operator/mod.ts")).client],
  ["source", async () => (await import("./operator/mod.ts")).source],
  ["session", async () => (await import("./operator/mod.ts")).session],
  ["retained", async () => (await import("./operator/mod.ts")).retained],
  ["fleet", async () => (await import("./operator/mod.ts")).fleet],
  ["bench", async () => (await import("./operator/mod.ts")).bench],
  ["jetstream", async () => (await import("./operator/mod.ts")).jetstream],
  ["completion", async () => (await import("./completion.ts")).completionOf(loadAll)],
]);

function loadAll(): Promise<Command[]> {
  return Promise.all([...commands.values()].map((load) => load()));
}

const HELP = ["-h", "-help", "--help"];
/** Flags that the program handles itself, whatever follows them. */
const REQUESTS = /^--?(h|help|help[-_]all|help_tls|v|version)$/;

export const commandNames: readonly string[] = [...commands.keys()];

/**
 * Runs the command that the first word names. Returns `undefined` if it names none: the arguments are then a server's.
 */
export function runCommand(args: readonly string[], io: CommandIo): Promise<number> | undefined {
  const { word = "", before, others } = firstWord(args, ADMIN_OPTIONS, commandNames);
  const load = commands.get(word);
  if (load === undefined || before.some((each) => REQUESTS.test(each))) return undefined;
  return load().then((command) => run(command, others, io));
}

async function run(command: Command, args: readonly string[], io: CommandIo): Promise<number> {
  if (args.length === 0 ? command.needsNoArguments !== true : HELP.includes(args[0]!)) {
    io.print(helpOf(command));
    return args.length === 0 ? 1 : 0;
  }
  try {
    return await command.run(args, io);
  } catch (error) {
    if (!(error instanceof CommandFailed || error instanceof FileFailed)) throw error;
    const isUsage = error instanceof CommandFailed && error.isUsage;
    io.printError(`${command.name}: ${error.message}\n${isUsage ? `\n${helpOf(command)}` : ""}`);
    return error instanceof CommandFailed ? error.code : 1;
  }
}

function helpOf({ name, usage, summary, details }: Command): string {
  return [`Usage: ${PROGRAM} ${name} ${usage}`, "", `${summary}.`, ...details, ""].join("\n");
}

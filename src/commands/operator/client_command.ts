/** The frame of commands that act as ordinary STAN clients, and so need no admin permissions. */
import type { System } from "../../compose/mod.ts";
import { Nuid } from "../../protocol/nuid.ts";
import { isChannelName } from "../../protocol/subjects/subjects.ts";
import { type Command, CommandFailed, type CommandIo, PROGRAM } from "../command.ts";
import type { OptionKinds } from "../typed_options.ts";
import { type Arguments, parseArguments } from "./arguments.ts";
import { shown } from "./table.ts";

const HELP = ["-h", "-help", "--help"];
const COMMON: OptionKinds = { client: "value", json: "flag" };

const CLIENT_OPTIONS = [
  "  --client <id>     Client ID (default: generated)",
  "  --json            Print JSON",
  "",
  "Server options select the server and the credentials: -nats_server, -cid, -user, -pass, -c …",
  "Exit code: 0 on success, 1 if a request was refused or messages are missing, 2 if no server replied.",
];

interface ClientCommand extends Omit<Command, "run" | "verbs" | "options"> {
  /** Besides {@link COMMON}. */
  readonly options: OptionKinds;
  /** The allowed number of positional arguments. */
  readonly words: readonly [least: number, most: number];
  /** Returns the exit code. Rejects with CommandFailed. */
  run(line: Arguments, io: CommandIo): Promise<number>;
}

export function clientCommand({ options, words: [least, most], run, ...command }: ClientCommand): Command {
  return {
    ...command,
    details: [...command.details, ...CLIENT_OPTIONS],
    options: { ...COMMON, ...options },
    async run(args, io) {
      if (args.some((each) => HELP.includes(each))) {
        const { name, usage, summary, details } = command;
        io.print(`${[`  ${name} ${usage}`, `      ${summary}`, ...details, ...CLIENT_OPTIONS].join("\n")}\n`);
        return 0;
      }
      try {
        const line = parseArguments(args, { ...COMMON, ...options }, io);
        if (line.words.length < least) throw new CommandFailed("the channel is missing", true);
        if (line.words.length > most) {
          throw new CommandFailed(`${shown(line.words[most]!)} is an unexpected argument`, true);
        }
        const [channel] = line.words;
        if (!isChannelName(channel!)) {
          throw new CommandFailed(`${JSON.stringify(channel)} is not a valid channel name`, true);
        }
        return await run(line, io);
      } catch (error) {
        if (!(error instanceof CommandFailed && error.isUsage)) throw error;
        const called = `${PROGRAM} ${command.name}`;
        throw new CommandFailed(`${error.message}\nUsage: ${called} ${command.usage}\nMore: ${called} -help`);
      }
    },
  };
}

/** Returns the client ID. A generated one is unique, so that commands can run concurrently. */
export function clientIdOf(given: ReadonlyMap<string, string>, name: string, { random }: System): string {
  return given.get("client") ?? `${name}-${new Nuid(random).next()}`;
}

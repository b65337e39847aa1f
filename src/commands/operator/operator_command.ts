/** The frame of admin commands: a noun with verbs, e.g. `channel purge`, with common options and retries. */
import { type Options, parseDuration } from "../../config/mod.ts";
import type { Clock } from "../../ports/clock.ts";
import type { AdminCommand } from "../../protocol/administration.ts";
import type { Millis, Sequence } from "../../protocol/units.ts";
import { type Command, CommandFailed, type CommandIo, PROGRAM } from "../command.ts";
import { ADMIN_OPTIONS, firstWord, type OptionKinds } from "../typed_options.ts";
import { AdminClient, type AdminReply } from "./admin_client.ts";
import { type Source, sourceOf, type Target, targetOf } from "./backup/copy_places.ts";
import { type Arguments, parseArguments } from "./arguments.ts";
import { absenceOf } from "./responders.ts";
import { shown } from "./table.ts";

export interface Verb {
  readonly name: string;
  /** The argument synopsis for the help text. */
  readonly usage: string;
  /** One sentence, without a full stop. */
  readonly summary: string;
  /** Besides {@link ADMIN_OPTIONS}. */
  readonly options?: OptionKinds;
  /** The allowed number of positional arguments. */
  readonly words: readonly [least: number, most: number];
  /** The default of `--wait`, if it is not {@link WAIT}. */
  readonly wait?: string;
  /** Rejects with CommandFailed. */
  run(call: Invocation): Promise<void>;
}

/** Longer than a leader election takes. */
const WAIT = "20s";
const HELP = ["-h", "-help", "--help"];

const SERVER_OPTIONS = [
  "",
  "Common options:",
  "  --json        Print the full result as JSON",
  "  --yes         Skip the confirmation of destructive commands; required without a terminal",
  "  --wait <time> Retry for this long while no server replies, e.g. during an election (default: 20s).",
  "                An unreachable NATS server is retried only if this option is given",
  "  --without <ids>",
  "                With partitioning, skip these unresponsive servers",
  "",
  "Server options select the server and the credentials: -nats_server, -cid, -user, -pass, -c …",
  "Exit code: 0 on success, 1 if the command was refused, 2 if a server did not reply.",
];

/** One invocation of a command: its arguments, its connection and its I/O. */
export class Invocation {
  readonly words: readonly string[];
  readonly admin: AdminClient;
  readonly options: Options;
  readonly io: CommandIo;
  readonly #line: Arguments;

  constructor(line: Arguments, admin: AdminClient, io: CommandIo, readonly clock: Clock) {
    this.words = line.words;
    this.admin = admin;
    this.options = line.options;
    this.io = io;
    this.#line = line;
  }

  /** Returns an option's value, the empty string for a flag, or `undefined` if it was not given. */
  option(name: string): string | undefined {
    return this.#line.given.get(name);
  }

  /** Returns a duration option in seconds, rounded up. Throws CommandFailed. */
  seconds(name: string): number | undefined {
    const text = this.option(name);
    return text === undefined ? undefined : Math.ceil(durationOf(text) / 1_000);
  }

  /** Returns the replies of the reachable servers, and reports the others. */
  async askPresent<T extends object>(name: AdminCommand, request: object): Promise<readonly AdminReply<T>[]> {
    const { responses, missing } = await this.admin.askPresent<T>(name, request);
    for (const server of missing) this.report(`incomplete: ${absenceOf(server)}\n`);
    return responses;
  }

  /** Writes progress or a remark to standard error. */
  report(text: string): void {
    this.io.printError(text);
  }

  /** Opens the destination of a backup. Throws FileFailed if the file exists. */
  target(path: string): Target {
    return targetOf(path, this.io);
  }

  /** Opens the source of a restore. Throws FileFailed. */
  source(path: string): Source {
    return sourceOf(path, this.io);
  }

  /** Rejects with CommandFailed on the first interrupt signal. */
  async interruption(): Promise<never> {
    await this.io.interrupted();
    throw interruption();
  }

  /** Prints `what` with `--json`, and otherwise the text. */
  tell(what: unknown, text: string): void {
    this.io.print(this.option("json") === undefined ? `${text}\n` : `${JSON.stringify(what, undefined, 2)}\n`);
  }

  /** Asks before a destructive step. Throws CommandFailed unless the operator confirms. */
  confirm(question: string): void {
    if (this.option("yes") !== undefined) return;
    const isConfirmed = this.io.confirm(question);
    if (isConfirmed === undefined) {
      throw new CommandFailed(`cannot ask for confirmation without a terminal: add --yes. ${question}`);
    }
    if (!isConfirmed) throw new CommandFailed("nothing was changed");
  }
}

/** The conventional exit code after SIGINT. */
const INTERRUPTED = 130;

export function interruption(): CommandFailed {
  return new CommandFailed("interrupted", false, INTERRUPTED);
}

/** Throws CommandFailed. */
export function durationOf(text: string): Millis {
  let duration = -1;
  try {
    duration = Number(parseDuration(text)) / 1e6;
  } catch {
    // A malformed duration is refused like a negative one.
  }
  if (duration < 0) throw new CommandFailed(`${JSON.stringify(text)} is not a duration, e.g. 90s or 24h`, true);
  return duration;
}

/** Parses a number of messages. Throws CommandFailed. */
export function countOf(text: string): number {
  if (!isPositive(text)) throw new CommandFailed(`${JSON.stringify(text)} is not a positive number of messages`, true);
  return Number(text);
}

/** Throws CommandFailed. */
export function sequenceOf(text: string): Sequence {
  if (!isPositive(text)) throw new CommandFailed(`${JSON.stringify(text)} is not a sequence number`, true);
  return Number(text);
}

function isPositive(text: string): boolean {
  return /^[1-9]\d{0,14}$/.test(text);
}

/** Returns a command without verbs. */
export function singleCommand(verb: Verb & { readonly details: readonly string[] }): Command {
  const { name, usage, summary, details } = verb;
  return {
    ...{ name, usage, summary },
    options: { ...ADMIN_OPTIONS, ...verb.options },
    needsNoArguments: verb.words[0] === 0,
    details: [...details, ...SERVER_OPTIONS],
    async run(args, io) {
      if (args.some((each) => HELP.includes(each))) {
        io.print(`${[`  ${name} ${usage}`, `      ${summary}`, ...details, ...SERVER_OPTIONS].join("\n")}\n`);
      } else await execute(name, verb, args, io);
      return 0;
    },
  };
}

export function operatorCommand(name: string, summary: string, verbs: readonly Verb[]): Command {
  return {
    name,
    usage: `(${verbs.map((verb) => verb.name).join(" | ")}) …`,
    summary,
    details: ["", ...verbs.flatMap((verb) => linesOf(name, verb)), ...SERVER_OPTIONS],
    verbs: new Map(verbs.map((verb) => [verb.name, { ...ADMIN_OPTIONS, ...verb.options }])),
    async run(typed, io) {
      const names = verbs.map((each) => each.name);
      const kinds = Object.assign({}, ADMIN_OPTIONS, ...verbs.map(({ options }) => options));
      const { word, others: args } = firstWord(typed, kinds, [...names, ...SYNONYMS.flat()]);
      const verb = verbNamed(word ?? "", verbs);
      if (verb === undefined) {
        const what = word === undefined ? "say what to do" : `${JSON.stringify(word)} is unknown`;
        throw new CommandFailed(`${what}: ${names.join(", ")}; more with ${PROGRAM} ${name} -help`);
      }
      if (args.some((each) => HELP.includes(each))) {
        io.print(`${[...linesOf(name, verb), ...SERVER_OPTIONS].join("\n")}\n`);
        return 0;
      }
      await execute(name, verb, args, io);
      return 0;
    },
  };
}

/** Verbs that other tools use for the same action. */
const SYNONYMS: readonly (readonly string[])[] = [["ls", "list"], ["rm", "remove", "delete"], ["info", "show"]];

function verbNamed(word: string, verbs: readonly Verb[]): Verb | undefined {
  const same = SYNONYMS.find((names) => names.includes(word)) ?? [];
  return verbs.find(({ name }) => name === word) ?? verbs.find(({ name }) => same.includes(name));
}

function linesOf(name: string, { name: verb, usage, summary }: Verb): string[] {
  return [`  ${name} ${verb}${usage === "" ? "" : ` ${usage}`}`, `      ${summary}`];
}

/** Runs a verb. A usage error shows the synopsis instead of the whole help. */
async function execute(name: string, verb: Verb, args: readonly string[], io: CommandIo): Promise<void> {
  try {
    await ask(verb, args, io);
  } catch (error) {
    if (!(error instanceof CommandFailed && error.isUsage)) throw error;
    const called = `${PROGRAM} ${name === verb.name ? name : `${name} ${verb.name}`}`;
    throw new CommandFailed(`${error.message}\nUsage: ${called} ${verb.usage}`.trimEnd() + `\nMore: ${called} -help`);
  }
}

async function ask(verb: Verb, args: readonly string[], io: CommandIo): Promise<void> {
  const line = parseArguments(args, { ...ADMIN_OPTIONS, ...verb.options }, io);
  const [least, most] = verb.words;
  if (line.words.length < least) throw new CommandFailed("an argument is missing", true);
  if (line.words.length > most) throw new CommandFailed(`${shown(line.words[most]!)} is an unexpected argument`, true);
  const wait = durationOf(line.given.get("wait") ?? verb.wait ?? WAIT);
  const system = io.systemWith(io.files);
  const without = (line.given.get("without") ?? "").split(",").map((id) => id.trim()).filter((id) => id !== "");
  const waitsForNats = line.given.has("wait");
  const admin = await AdminClient.open({ options: line.options, system, wait, waitsForNats, without });
  try {
    await verb.run(new Invocation(line, admin, io, system.clock));
  } finally {
    await admin.close();
  }
}

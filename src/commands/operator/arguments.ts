/** Parses a command's arguments: positional words, its own options, and the options that select the server. */
import { ConfigError, type Options } from "../../config/mod.ts";
import { optionsOfServers } from "../../config/with_files.ts";
import { CommandFailed, type CommandIo } from "../command.ts";
import { isPlace, kindOf, optionIn, type OptionKinds } from "../typed_options.ts";

export interface Arguments {
  readonly words: readonly string[];
  /** Values by option name without dashes. A flag has the empty string. */
  readonly given: ReadonlyMap<string, string>;
  readonly options: Options;
}

/** Throws CommandFailed. */
export function parseArguments(args: readonly string[], own: OptionKinds, io: CommandIo): Arguments {
  const words: string[] = [];
  const given = new Map<string, string>();
  const ofServer: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const argument = args[at]!;
    if (argument === "--") {
      words.push(...args.slice(at + 1));
      break;
    }
    const option = optionIn(argument);
    if (option === undefined) {
      words.push(argument);
      continue;
    }
    const { name, value } = option;
    const kind = kindOf(name, own, value ?? args[at + 1]);
    if (kind === undefined) {
      throw new CommandFailed(`--${name} is not an option of this command or of the server`, true);
    }
    const takesNext = value === undefined && kind === "value";
    if (takesNext && at + 1 === args.length) throw new CommandFailed(`${argument} needs a value`, true);
    const next = takesNext ? args[++at]! : undefined;
    const isOwn = Object.hasOwn(own, name);
    if (isOwn && next !== undefined && isOption(next, own)) {
      throw new CommandFailed(`--${name} needs a value; if ${next} is one, write --${name}=${next}`, true);
    }
    if (isOwn && kind === "flag" && value !== undefined) throw new CommandFailed(`--${name} takes no value`, true);
    if (isOwn) given.set(name, value ?? next ?? "");
    else if (isPlace(name, value ?? next)) ofServer.push("-nats_server", urlsOf(value ?? next ?? ""));
    else ofServer.push(argument, ...(next === undefined ? [] : [next]));
  }
  return { words, given, options: serverOptions(ofServer, io) };
}

/** A value that merely starts with a dash is not an option. */
function isOption(text: string, own: OptionKinds): boolean {
  const option = optionIn(text);
  return option !== undefined && kindOf(option.name, own, undefined) !== undefined;
}

/** Accepts an address without a scheme or a port, as other NATS tools do. */
function urlsOf(places: string): string {
  return places.split(",").map((place) => place.includes("://") ? place.trim() : `nats://${place.trim()}`)
    .map((url) => /^(nats|tls):\/\/(.*@)?([^:/]+|\[.*\])$/.test(url) ? `${url}:4222` : url).join();
}

/** Derives the server's address and credentials from server options. */
function serverOptions(args: readonly string[], io: CommandIo): Options {
  try {
    return optionsOfServers(args, { read: io.read, env: io.environment });
  } catch (error) {
    throw error instanceof ConfigError ? new CommandFailed(error.message.trimEnd()) : error;
  }
}

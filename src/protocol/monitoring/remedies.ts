/** The commands in remedies. Each stands in double quotes, and can be pasted into a POSIX shell. */
import { shellWord } from "../shell_word.ts";

type Word = string | number;

export function adminCommand(command: string, names: readonly Word[], options: readonly Word[] = []): string {
  return quotedCommand(`nats-streaming-server ${command}`, names, options);
}

export function natsCommand(command: string, names: readonly Word[], options: readonly Word[] = []): string {
  return quotedCommand(`nats ${command}`, names, options);
}

/**
 * Sends a stream's or a consumer's configuration to the server again, unchanged. The `edit` commands of the `nats` tool
 * refuse that, and refuse buckets and ephemeral consumers.
 */
export function reapplyCommand(stream: string, consumer: string): string {
  const [kind, verb, name, body] = consumer === ""
    ? ["STREAM", "UPDATE", stream, ".config"]
    : ["CONSUMER", "CREATE", `${stream}.${consumer}`, "{stream_name, config}"];
  const request = (operation: string) =>
    `nats request --raw --no-templates ${shellWord(`$JS.API.${kind}.${operation}.${name}`)}`;
  return `"${request("INFO")} '' | jq -c ${shellWord(body)} | xargs -0 ${request(verb)}"`;
}

/** A name must not be taken for an option, or by the `nats` tool for a file of arguments. */
function quotedCommand(command: string, names: readonly Word[], options: readonly Word[]): string {
  const words = names.some((name) => /^[-@]/.test(String(name)))
    ? [...options, "--", ...names]
    : [...names, ...options];
  return `"${[command, ...words.map((word) => shellWord(String(word)))].join(" ")}"`;
}

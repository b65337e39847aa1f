/** The commands in remedies. Each stands in double quotes, and can be pasted into a POSIX shell. */
import { shellWord } from "../shell_word.ts";

type Word = string | number;

export function adminCommand(command: string, names: readonly Word[], options: readonly Word[] = []): string {
  return quotedCommand(`nats-streaming-server ${command}`, names, options);
}

export function natsCommand(command: string, names: readonly Word[], options: readonly Word[] = []): string {
  return quotedCommand(`nats ${command}`, names, options);
}

/** A name must not be taken for an option, or by the `nats` tool for a file of arguments. */
function quotedCommand(command: string, names: readonly Word[], options: readonly Word[]): string {
  const words = names.some((name) => /^[-@]/.test(String(name)))
    ? [...options, "--", ...names]
    : [...names, ...options];
  return `"${[command, ...words.map((word) => shellWord(String(word)))].join(" ")}"`;
}

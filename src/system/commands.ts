/** Runs other programs. */
import type { CommandResult, Commands } from "../ports/commands.ts";
import { messageOf } from "../protocol/errors.ts";

/** This many bytes of a program's output are kept. */
const MAX_OUTPUT = 64 * 1024;

/** Runs programs with the rights and the environment of this process. */
export function systemCommands(): Commands {
  return { run };
}

async function run(program: string, args: readonly string[]): Promise<CommandResult> {
  try {
    const child = new Deno.Command(program, { args: [...args], stdin: "null", stdout: "piped", stderr: "piped" })
      .spawn();
    const [stdout, stderr, status] = await Promise.all([textOf(child.stdout), textOf(child.stderr), child.status]);
    return { output: stdout + stderr, error: status.success ? undefined : failure(status) };
  } catch (error) {
    return { output: "", error: messageOf(error) };
  }
}

function failure(status: Deno.CommandStatus): string {
  return status.signal === null ? `exit status ${status.code}` : `signal: ${status.signal}`;
}

/** Reads the stream to its end, even beyond the part that is kept. */
async function textOf(stream: ReadableStream<Uint8Array>): Promise<string> {
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of stream) if (text.length < MAX_OUTPUT) text += decoder.decode(chunk, { stream: true });
  return text.slice(0, MAX_OUTPUT);
}

/** Starts further processes of this program. */
import { RUNTIME_ENVIRONMENT } from "./runtime_environment.ts";
import { WRAPPER } from "./wrapper_process.ts";

/** The npm command's own command line, as a JSON array. Set by `scripts/npm/nats-streaming-server.cjs`. */
const LAUNCHER = "NATS_STREAMING_LAUNCHER";
/** A longer line of output is split. */
const LINE_MAX = 64 * 1024;

interface OwnProcess {
  readonly pid: number;
  readonly ended: Promise<string>;
  stop(): void;
}

/** As `CommandIo.startOwnProgram`. */
export function startOwnProgram(args: readonly string[], onLine: (line: string) => void): OwnProcess {
  const [program = "", ...leading] = ownCommand();
  const child = new Deno.Command(program, {
    args: [...leading, ...args],
    env: { ...RUNTIME_ENVIRONMENT, [WRAPPER]: String(Deno.pid) },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const ended = Promise.all([child.status, readLines(child.stdout, onLine), readLines(child.stderr, onLine)]);
  return {
    pid: child.pid,
    ended: ended.then(([{ signal, code }]) => signal ?? `exit code ${code}`),
    stop() {
      try {
        child.kill("SIGTERM");
      } catch {
        // The process has already exited.
      }
    },
  };
}

function ownCommand(): readonly string[] {
  if (Deno.build.standalone) return [Deno.execPath()];
  const launcher = Deno.env.get(LAUNCHER);
  if (launcher !== undefined) return JSON.parse(launcher) as string[];
  return [Deno.execPath(), "run", "--quiet", "--allow-all", "--node-modules-dir=none", Deno.mainModule];
}

async function readLines(stream: ReadableStream<Uint8Array>, onLine: (line: string) => void): Promise<void> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split(/\r?\n/);
    rest = (lines.at(-1)?.length ?? 0) > LINE_MAX ? "" : lines.pop() ?? "";
    lines.forEach((line) => onLine(line));
  }
  if (rest !== "") onLine(rest);
}

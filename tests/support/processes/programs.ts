/** Locates third-party programs on this machine. */
import { reportSkip } from "../skips.ts";

const folders = [
  ...(Deno.env.get("PATH") ?? "").split(":"),
  "/usr/sbin",
  "/usr/local/sbin",
  `${Deno.env.get("HOME") ?? ""}/go/bin`,
];

/**
 * Looks for a program in the environment's `variable`, on PATH and in Go's folder. If it is missing, prints a notice,
 * so that skipped tests are visible, and returns `undefined`. `remedy` says how to install it. `accepts` rejects other
 * programs of the same name.
 */
export function findProgram(
  name: string,
  how: { variable?: string; remedy?: string; accepts?: (path: string) => boolean } = {},
): string | undefined {
  const { variable } = how;
  const named = variable === undefined ? undefined : Deno.env.get(variable);
  for (const path of [named ?? "", ...folders.map((folder) => `${folder}/${name}`)]) {
    try {
      if (path !== "" && Deno.statSync(path).isFile && (how.accepts?.(path) ?? true)) return path;
    } catch {
      // Not there.
    }
  }
  const remedy = how.remedy ?? (variable === undefined ? undefined : `${variable} may say where it is`);
  reportSkip(`no ${name} on this machine${remedy === undefined ? "" : `; ${remedy}`}`);
  return undefined;
}

/** Finds the Go server. This server's command has the same name, and may be on PATH too. */
export function findGoStreamingServer(): string | undefined {
  return findProgram("nats-streaming-server", { variable: "GO_STREAMING_SERVER", accepts: hasNoCommands });
}

/** This server's help lists commands, which the Go server does not have. */
function hasNoCommands(path: string): boolean {
  const { success, stdout } = new Deno.Command(path, { args: ["-help"], stdin: "null", stderr: "null" }).outputSync();
  return success && !new TextDecoder().decode(stdout).includes("export-go");
}

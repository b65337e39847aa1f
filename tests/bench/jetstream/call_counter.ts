/**
 * Preloaded into a server to count its JavaScript calls, with V8's precise coverage. On SIGWINCH, which the server does not
 * use, it writes the calls since the last signal to `<configuration file>.calls`: per line a count, a tab and a function.
 */
import { type Profiler, Session } from "node:inspector";

const path = `${Deno.args.at(-1)}.calls`;
const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });

function linesOf({ url, functions }: Profiler.ScriptCoverage): string[] {
  if (url === import.meta.url) return [];
  const file = url.replace(/^file:.*?\/src\//, "");
  return functions.flatMap(({ functionName, ranges: [whole] }) =>
    whole?.count ? [`${whole.count}\t${file} ${functionName || `@${whole.startOffset}`}\n`] : []
  );
}

Deno.addSignalListener("SIGWINCH", () =>
  session.post("Profiler.takePreciseCoverage", (error, coverage) => {
    if (error) throw error;
    Deno.writeTextFileSync(`${path}.new`, coverage.result.flatMap(linesOf).join(""));
    Deno.renameSync(`${path}.new`, path);
  }));

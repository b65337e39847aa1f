/** The signals that a server handles. */

export type Signal = "SIGINT" | "SIGTERM" | "SIGHUP" | "SIGUSR1" | "SIGUSR2" | "SIGQUIT";

/**
 * Calls `handler` for each signal until the returned function is called. Signals that the system lacks, as Windows does
 * some, are skipped.
 */
export function onSignals(signals: readonly Signal[], handler: (signal: Signal) => void): () => void {
  const undo: (() => void)[] = [];
  for (const signal of signals) {
    const listener = () => {
      if (signal === "SIGUSR1") void keepInspectorShut();
      handler(meaningOf(signal));
    };
    try {
      Deno.addSignalListener(signal, listener);
    } catch {
      continue;
    }
    undo.push(() => Deno.removeSignalListener(signal, listener));
  }
  return () => {
    for (const remove of undo.splice(0)) remove();
  };
}

/** On Windows, SIGHUP means that the console is closing and the process will end in a few seconds. */
export function meaningOf(signal: Signal, system: string = Deno.build.os): Signal {
  return system === "windows" && signal === "SIGHUP" ? "SIGTERM" : signal;
}

/** Returns why a signal cannot be sent to another process, if it cannot. */
export function refusalToSend(signal: Signal | "SIGKILL", system: string = Deno.build.os): string | undefined {
  // On Windows, any signal kills the process at once.
  if (system !== "windows" || signal === "SIGKILL") return undefined;
  return "Windows has no signals between processes: stop the service, or press Ctrl+C in the server's console; a changed " +
    'configuration takes a restart; "-sl stop=<pid>" ends it at once';
}

/** Resolves at the first signal that asks the process to stop. A second one ends the process. */
export function interrupted(): Promise<void> {
  return new Promise((resolve) => {
    const ignore = onSignals(["SIGINT", "SIGTERM", "SIGHUP"], () => {
      ignore();
      resolve();
    });
  });
}

const WATCH_MS = 2000;
const STEP_MS = 5;

/**
 * Operators send SIGUSR1 to rotate log files, but the runtime also opens its inspector on it: a local port, 9229, on
 * which any user can run code in this process. The runtime has no option against that. This closes the inspector
 * whenever it opens, for two seconds after a SIGUSR1. It does not keep the process alive.
 */
async function keepInspectorShut(): Promise<void> {
  const { default: inspector } = await import("node:inspector");
  const end = performance.now() + WATCH_MS;
  const timer = setInterval(() => {
    if (inspector.url() !== undefined) inspector.close();
    if (performance.now() > end) clearInterval(timer);
  }, STEP_MS);
  Deno.unrefTimer(timer);
}

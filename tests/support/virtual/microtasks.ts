/**
 * Drains the microtask queue synchronously from within a callback. A simulation then needs no real turn of the event
 * loop per virtual instant, which would otherwise dominate its run time.
 */

interface DenoCore {
  runMicrotasks(): void;
}

const core = (Deno as unknown as Record<symbol, { readonly core: DenoCore }>)[
  (Deno as unknown as { readonly internal: symbol }).internal
]!.core;

/** Runs all queued promise reactions, and those that they queue. Works only inside {@link inMacrotask}. */
export function runMicrotasks(): void {
  core.runMicrotasks();
}

/**
 * Calls `run` outside any promise reaction, where {@link runMicrotasks} works. Rejects if `run` throws, or leaves an
 * unhandled rejection that `matters`.
 */
export async function inMacrotask<T>(
  run: () => T,
  matters: (error: unknown) => boolean = () => true,
): Promise<T> {
  const unhandled: unknown[] = [];
  const note = (event: PromiseRejectionEvent) => {
    event.preventDefault();
    if (matters(event.reason)) unhandled.push(event.reason);
  };
  globalThis.addEventListener("unhandledrejection", note);
  try {
    const result = await new Promise<T>((resolve, reject) => {
      setImmediate(() => {
        try {
          resolve(run());
        } catch (error) {
          reject(error);
        }
      });
    });
    await new Promise((resolve) => setImmediate(resolve));
    if (unhandled.length > 0) throw unhandled[0];
    return result;
  } finally {
    // The last unhandled rejections are reported only after another turn.
    await new Promise((resolve) => setImmediate(resolve));
    globalThis.removeEventListener("unhandledrejection", note);
  }
}

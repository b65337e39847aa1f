/** Clients of a streaming load test, each in a process of its own. */
import { fileURLToPath } from "node:url";

const load = fileURLToPath(new URL("streaming_load.ts", import.meta.url));

export interface LoadClient {
  readonly ready: Promise<unknown>;
  readonly seconds: Promise<number>;
  /** Milliseconds from each publish to its ack, once `seconds` has resolved. Empty unless the window is 1. */
  readonly latencies: readonly number[];
  stop(): void;
}

/** Starts a client. `seconds` is the duration that it prints at the end. */
export function client(url: string, role: string, ...args: string[]): LoadClient {
  const process = new Deno.Command(Deno.execPath(), {
    args: ["run", "--quiet", "-A", "--no-check", load, url, "test-cluster", role, ...args],
    stdin: "null",
    stdout: "piped",
  }).spawn();
  const ready = Promise.withResolvers<void>();
  const latencies: number[] = [];
  const seconds = (async () => {
    let text = "";
    for await (const part of process.stdout.pipeThrough(new TextDecoderStream())) {
      text += part;
      if (text.includes("ready")) ready.resolve();
    }
    const { success } = await process.status;
    if (!success) throw new Error(`the load's ${role} failed`);
    for (const each of /^latencies (.+)/m.exec(text)?.[1]?.split(" ") ?? []) latencies.push(Number(each));
    return Number(text.trim().split("\n").at(-1));
  })();
  seconds.catch((error) => ready.reject(error));
  ready.promise.catch(() => {});
  return { ready: ready.promise, seconds, latencies, stop: () => process.kill("SIGKILL") };
}

/** Reads and records how long each test file takes. */
import process from "node:process";
import type { Durations } from "./test_selection.ts";

const RECORD = new URL("../tests/durations.json", import.meta.url);

export function readDurations(): Durations {
  return JSON.parse(Deno.readTextFileSync(RECORD));
}

/** `log` has the lines that {@link measure} has appended. */
export function writeDurations(log: string): void {
  const measured = (log.match(/.+/g) ?? []).map((line): [string, number] => JSON.parse(line));
  const rows = measured.sort(([a], [b]) => a < b ? -1 : 1)
    .map(([file, seconds]) => [file, Math.round(10 * seconds) / 10]);
  Deno.writeTextFileSync(RECORD, `${JSON.stringify(Object.fromEntries(rows), undefined, 2)}\n`);
}

/**
 * Declares a file's tests between two that read the clock. A file counts the CPU time of its thread, which other load
 * hardly changes. If it starts a process, it counts the time that it takes.
 */
export async function measure(file: string, log: string): Promise<void> {
  const { Command } = Deno;
  let hasProcesses = false;
  const read = () => {
    const { user, system } = process.threadCpuUsage();
    return { cpu: (user + system) / 1e6, time: performance.now() / 1e3 };
  };
  let start = read();
  Deno.test(`${file} begins`, () => {
    Deno.Command = new Proxy(Command, {
      construct: (target, args) => (hasProcesses = true, Reflect.construct(target, args)),
    });
    start = read();
  });
  await import(new URL(`../${file}`, import.meta.url).href);
  Deno.test(`${file} ends`, () => {
    Deno.Command = Command;
    const seconds = hasProcesses ? read().time - start.time : read().cpu - start.cpu;
    Deno.writeTextFileSync(log, `${JSON.stringify([file, seconds])}\n`, { append: true });
  });
}

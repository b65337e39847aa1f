/** The wall clock of one process, which a test can offset. Needs libfaketime. */
import { reportSkip } from "../support/skips.ts";

const LIBRARY = "libfaketimeMT.so.1";

/** Returns the path of libfaketime, or `undefined` if it is not installed. */
function findLibrary(): string | undefined {
  const places = [`/usr/lib/${Deno.build.arch}-linux-gnu/faketime`, "/usr/lib/faketime", "/usr/lib64/faketime"];
  return places.map((folder) => `${folder}/${LIBRARY}`).find((path) => {
    try {
      return Deno.statSync(path).isFile;
    } catch {
      return false;
    }
  });
}

const library = findLibrary();
export const canSetClocks = library !== undefined;
if (!canSetClocks) reportSkip(`no clock can be set: there is no ${LIBRARY} (faketime) on this machine`);

export class HostClock {
  readonly #file: string;

  /** `file` holds the clock's offset. */
  constructor(file: string) {
    this.#file = file;
    this.set(0);
  }

  /** The command prefix that makes a process use this clock. */
  get command(): string[] {
    const settings = {
      LD_PRELOAD: library!,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_NO_CACHE: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    };
    return ["env", ...Object.entries(settings).map(([name, value]) => `${name}=${value}`)];
  }

  /** Sets the clock's offset from real time. */
  set(seconds: number): void {
    // Replace the file atomically, because a process may read it at any time.
    Deno.writeTextFileSync(`${this.#file}.new`, `${seconds < 0 ? "" : "+"}${seconds}`);
    Deno.renameSync(`${this.#file}.new`, this.#file);
  }
}

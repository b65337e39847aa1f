/**
 * The operating system's descriptor of an open file, for calls to the C library. Older runtimes, which a binary may
 * have, number open files themselves, so their numbers mean something else to the system. There the file is opened
 * again.
 */
import { systemFunctions } from "../c_library.ts";
import { nodeFs } from "../node_modules.ts";

const library = systemFunctions(["linux"], {
  open: { parameters: ["buffer", "i32"], result: "i32" },
  close: { parameters: ["i32"], result: "i32" },
});
/** Values of <fcntl.h> on Linux. */
const O_WRONLY = 1, O_CLOEXEC = 0o2000000;
const NONE = -1;

export class SystemDescriptor {
  readonly #path: string;
  readonly #descriptor: number;
  readonly #isForeign: boolean;
  #number: number | undefined;
  #isOpenedAgain = false;

  /** `descriptor` is the runtime's number for the file at `path`. `isForeign` means that it is not the system's. */
  constructor(path: string, descriptor: number, isForeign = false) {
    this.#path = path;
    this.#descriptor = descriptor;
    this.#isForeign = isForeign;
  }

  /** Negative if there is none. Only for systems whose C library can be called. */
  get number(): number {
    // The two numberings may coincide for a while, so each file is checked.
    return this.#number ??= !this.#isForeign && this.#isSame(this.#descriptor) ? this.#descriptor : this.#openAgain();
  }

  /** The file that the runtime has opened is left open. */
  close(): void {
    if (this.#isOpenedAgain) library()?.close(this.number);
    this.#isOpenedAgain = false;
    this.#number = NONE;
  }

  #openAgain(): number {
    const second = library()?.open(new TextEncoder().encode(`${this.#path}\0`), O_WRONLY | O_CLOEXEC) ?? NONE;
    if (second < 0) return NONE;
    this.#isOpenedAgain = this.#isSame(second);
    if (this.#isOpenedAgain) return second;
    library()?.close(second);
    return NONE;
  }

  /** Whether `number` is the same file for the system. Another file may have taken the path since. */
  #isSame(number: number): boolean {
    const known = nodeFs().fstatSync(this.#descriptor);
    try {
      const { dev, ino } = nodeFs().statSync(`/proc/self/fd/${number}`);
      return known.dev === dev && known.ino === ino;
    } catch {
      return false;
    }
  }
}

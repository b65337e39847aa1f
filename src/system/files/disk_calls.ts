/**
 * Disk calls with a timeout. A thread that calls the disk itself blocks for as long as the disk hangs. These calls run
 * on threads of the C library (aio(7)), so the caller chooses how long to wait.
 */
import type { Millis } from "../../protocol/units.ts";
import { type Functions, systemFunctions } from "../c_library.ts";

/** The offsets of the fields of `struct aiocb` that are set here. They are the same in glibc and musl on 64 bits. */
const Field = { descriptor: 0, notify: 44, end: 168 } as const;
/** Values of <signal.h>, <fcntl.h> and <errno.h> on Linux. */
const SIGEV_NONE = 1, O_DSYNC = 0o10000, EINPROGRESS = 115;

const SYMBOLS = {
  aio_write: { parameters: ["buffer"], result: "i32" },
  aio_fsync: { parameters: ["i32", "buffer"], result: "i32" },
  aio_suspend: { parameters: ["buffer", "i32", "buffer"], result: "i32" },
  aio_error: { parameters: ["buffer"], result: "i32" },
  aio_return: { parameters: ["buffer"], result: "isize" },
} as const;

type Library = Functions<typeof SYMBOLS>;

/** The limit of one wait. A longer wait takes several. */
const LONGEST_WAIT: Millis = 60_000;

/** `sync` flushes a file. `write` writes zero bytes, which blocks whenever a real write would. */
export type DiskOperation = "sync" | "write";

/** One call at a time. The library uses its memory while it is in flight, so the object must be kept until then. */
export class DiskCall {
  readonly #library: Library;
  readonly #block = new Uint8Array(Field.end);
  readonly #fields = new DataView(this.#block.buffer);
  /** A list with this one call, for `aio_suspend`. */
  readonly #list = new Uint8Array(new BigUint64Array([addressOf(this.#block)]).buffer);
  /** The timeout, in seconds and nanoseconds. */
  readonly #timeout = new BigInt64Array(2);
  readonly #timeoutBytes = new Uint8Array(this.#timeout.buffer);
  #isInFlight = false;
  /** The errno of the finished call; 0 on success. */
  error = 0;

  constructor(library: Library) {
    this.#library = library;
    this.#fields.setInt32(Field.notify, SIGEV_NONE, true);
  }

  ask(descriptor: number, question: DiskOperation): void {
    this.#fields.setInt32(Field.descriptor, descriptor, true);
    const { aio_write, aio_fsync } = this.#library;
    const result = question === "write" ? aio_write(this.#block) : aio_fsync(O_DSYNC, this.#block);
    if (result !== 0) throw new Error("the system takes no asynchronous calls to the disk");
    this.#isInFlight = true;
  }

  /** Waits up to `limit`, and returns whether the call has finished. */
  isDone(limit: Millis): boolean {
    const end = performance.now() + limit;
    while (this.#isInFlight) {
      this.error = this.#library.aio_error(this.#block);
      if (this.error !== EINPROGRESS) {
        this.#library.aio_return(this.#block);
        this.#isInFlight = false;
        break;
      }
      const left = Math.min(end - performance.now(), LONGEST_WAIT);
      if (left <= 0) return false;
      this.#timeout[0] = BigInt(Math.floor(left / 1000));
      this.#timeout[1] = BigInt(Math.floor(left % 1000 * 1e6));
      this.#library.aio_suspend(this.#list, 1, this.#timeoutBytes);
    }
    return true;
  }
}

function addressOf(bytes: Uint8Array<ArrayBuffer>): bigint {
  return BigInt(Deno.UnsafePointer.value(Deno.UnsafePointer.of(bytes)));
}

class DiskCalls {
  readonly #library: Library;
  #spare: DiskCall | undefined;
  readonly #inFlight = new Set<DiskCall>();

  constructor(library: Library) {
    this.#library = library;
  }

  /** Starts a call and waits up to `limit`. A finished call stays valid until the next one. */
  ask(descriptor: number, question: DiskOperation, limit: Millis): DiskCall {
    const call = this.#take();
    call.ask(descriptor, question);
    if (call.isDone(limit)) this.#spare = call;
    else this.#inFlight.add(call);
    return call;
  }

  #take(): DiskCall {
    const call = this.#spare ?? new DiskCall(this.#library);
    this.#spare = undefined;
    for (const each of this.#inFlight) if (each.isDone(0)) this.#inFlight.delete(each);
    return call;
  }
}

const loadLibrary = systemFunctions(["linux"], SYMBOLS);
/** Created on first use. */
let calls: DiskCalls | undefined;

/** Returns `undefined` if the system or the process's permissions do not allow these calls. */
export function diskCalls(): DiskCalls | undefined {
  const library = loadLibrary();
  return calls ??= library && new DiskCalls(library);
}

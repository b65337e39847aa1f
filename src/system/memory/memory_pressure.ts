/**
 * Keeps a server within a small memory limit. V8 lets tens of megabytes of buffers wait for collection, and the C
 * library keeps freed memory, which is fine only if there is plenty.
 */
import { systemFunctions } from "../c_library.ts";
import { type Collection, returnMemory, trim } from "./idle_memory.ts";
import { memoryLimit } from "./memory_limit.ts";
import { ownMemory } from "../process.ts";

const MB = 1024 * 1024;
/** With this limit or more, nothing is done. */
const ENOUGH = 512 * MB;
/** With less memory left than this, an incremental collection may finish too late. */
const HEADROOM = 36 * MB;
/** The last resort begins while there is room for the objects that it copies, and for the kernel's share, mostly sockets. */
const COPIED_BYTES = 8 * MB, KERNEL_SHARE = 0.1;
/** The longest and the shortest interval of the checks, in milliseconds. */
const INTERVAL = 100, INTERVAL_MIN = 5;
/** The bytes per millisecond that the checks allow for. A busy server grows at up to a quarter of this rate. */
const GROWTH_RATE = MB / 2;
/** A server whose memory has changed by less than these bytes, at each check for this many milliseconds, is steady. */
const STEADY_BYTES = 256 * 1024, STEADY_TIME = 1_000;
/** With a fixed `M_MMAP_THRESHOLD` of <malloc.h>, the C library releases larger buffers at once. */
const MAPPED_BYTES = 128 * 1024, MAPPED_OPTION = -3;

/** Runs until the returned function is called. `limit` is the memory limit in bytes, or 0 if it is unknown. */
export function keepWithin(limit: number): () => void {
  if (!isSmall(limit)) return () => {};
  mapBuffers();
  const plan = new PressurePlan(limit);
  let timer: ReturnType<typeof setTimeout>;
  const checkAfter = (delay: number) => Deno.unrefTimer((timer = setTimeout(check, delay)) as unknown as number);
  const check = () => {
    const used = ownMemory();
    if (plan.isDue(used)) {
      const collection = plan.collectionAt(used);
      // The last resort copies live objects to new pages before it frees anything.
      if (collection === "last-resort") reclaimMemory();
      // The checks go on while another thread frees the buffers, because the server goes on allocating.
      void returnMemory(collection);
      plan.returned(ownMemory());
    }
    checkAfter(plan.delayAfter(used));
  };
  checkAfter(INTERVAL);
  return () => clearTimeout(timer);
}

/** The least memory in use since {@link reclaimMemory} last collected. */
let leastUsed = 0;

/**
 * For input that turns into garbage faster than {@link keepWithin} checks. `ifGrown` is for ordinary traffic, which may
 * reuse its buffers.
 */
export function reclaimMemory(ifGrown = false): void {
  const limit = memoryLimit();
  if (!isSmall(limit)) return;
  const used = ownMemory();
  leastUsed = Math.min(leastUsed, used);
  if (limit - used >= 1.5 * HEADROOM || (ifGrown && used - leastUsed < (limit - used) / 8)) return;
  void returnMemory("regular");
  leastUsed = used;
  if (limit - used >= limit / 4) return;
  // The next call may come several megabytes later. Near the limit, those need room now, and must count as growth.
  trim();
  leastUsed = ownMemory();
}

/** Whether a process with this memory limit must save memory at the cost of speed. */
export function isSmall(limit: number): boolean {
  return Deno.build.os === "linux" && limit > 0 && limit < ENOUGH;
}

/** Decides when memory is returned under load. */
export class PressurePlan {
  readonly #limit: number;
  /** The memory in use after the last collection. */
  #least = 0;
  #lastUsed = 0;
  #steadyFor = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** `used` is in bytes. Memory that is really needed does not trigger one collection after another. */
  isDue(used: number): boolean {
    this.#least = Math.min(this.#least, used);
    const step = Math.max(this.#limit / 128, Math.min(this.#limit / 16, (this.#limit - this.#least) / 3));
    return used > 0.6 * this.#limit && used > this.#least + step;
  }

  /** Returns the milliseconds until the next check, which must come before garbage can take the free memory. */
  delayAfter(used: number): number {
    if (Math.abs(used - this.#lastUsed) >= STEADY_BYTES) this.#steadyFor = 0;
    this.#lastUsed = used;
    if (this.#steadyFor >= STEADY_TIME) return INTERVAL;
    const delay = Math.min(INTERVAL, Math.max(INTERVAL_MIN, (this.#limit - used) / GROWTH_RATE));
    this.#steadyFor += delay;
    return delay;
  }

  /** Close to the limit, V8 must also release the pages that it keeps in reserve. */
  collectionAt(used: number): Collection {
    const free = this.#limit - used;
    if (free < COPIED_BYTES + KERNEL_SHARE * this.#limit) return "last-resort";
    return free > HEADROOM ? "incremental" : "regular";
  }

  returned(used: number): void {
    this.#least = used;
  }
}

const allocator = systemFunctions(["linux"], { mallopt: { parameters: ["i32", "i32"], result: "i32" } });

/** Returns whether the C library has accepted the threshold. Exported for tests. */
export function mapBuffers(): boolean {
  return allocator()?.mallopt(MAPPED_OPTION, MAPPED_BYTES) === 1;
}

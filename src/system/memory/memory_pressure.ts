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
/** The interval of the checks in milliseconds. A busy server allocates a few megabytes in that time. */
const INTERVAL = 100;
/** With a fixed `M_MMAP_THRESHOLD` of <malloc.h>, the C library releases larger buffers at once. */
const MAPPED_BYTES = 128 * 1024, MAPPED_OPTION = -3;

/** Runs until the returned function is called. `limit` is the memory limit in bytes, or 0 if it is unknown. */
export function keepWithin(limit: number): () => void {
  if (!isSmall(limit)) return () => {};
  mapBuffers();
  const plan = new PressurePlan(limit);
  let isReturning = false;
  const timer = setInterval(async () => {
    const used = ownMemory();
    if (isReturning || !plan.isDue(used)) return;
    isReturning = true;
    const collection = plan.collectionAt(used);
    // The last resort copies live objects to new pages before it frees anything.
    if (collection === "last-resort") reclaimMemory();
    await returnMemory(collection);
    plan.returned(ownMemory());
    isReturning = false;
  }, INTERVAL);
  Deno.unrefTimer(timer as unknown as number);
  return () => clearInterval(timer);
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

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** `used` is in bytes. Memory that is really needed does not trigger one collection after another. */
  isDue(used: number): boolean {
    this.#least = Math.min(this.#least, used);
    const step = Math.max(this.#limit / 128, Math.min(this.#limit / 16, (this.#limit - this.#least) / 3));
    return used > 0.6 * this.#limit && used > this.#least + step;
  }

  /** Close to the limit, V8 must also release the pages that it keeps in reserve. */
  collectionAt(used: number): Collection {
    const free = this.#limit - used;
    return free < this.#limit / 8 ? "last-resort" : free > HEADROOM ? "incremental" : "regular";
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

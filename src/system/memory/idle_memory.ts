/**
 * Returns memory to the system when a busy server becomes idle. V8 collects garbage only while new garbage is created,
 * and the C library keeps freed memory, so the process would stay at its peak size. An idle server also creates a
 * little garbage, which would touch every page of the young generation within minutes.
 */
import { systemFunctions } from "../c_library.ts";
import { ownMemory } from "../process.ts";

/** How often the CPU time is sampled. */
const INTERVAL = 10_000;
/** A server that uses more CPU time than this in one interval is busy. Milliseconds. */
const BUSY = 500;
/**
 * Memory is returned after some idle intervals if it has grown by this many bytes. Some buffers are kept for a while,
 * so this repeats, with backoff once it gains nothing.
 */
const GROWTH = 4 * 1024 * 1024;
const NEXT_PAUSE = 3, LONGEST_PAUSE = 30;
/** The collection stops the server, so it does not run in short pauses between bursts of work. */
const FIRST_PAUSE = 4;
/** Under constant load, freed memory is returned once per this many intervals. That takes a few milliseconds. */
const TRIM_INTERVAL = 30;

/** How long V8 may take to free what it has collected, in milliseconds. */
const FREEING = 100;
const MARKING_TRIGGER_BYTES = 130 * 1024 * 1024;

/**
 * On a share of one core, V8's last resort stops the process for a second or two. A cluster would lose its leader, and
 * is most likely to be idle just before an outage ends.
 */
export function idleCollectionOf(isClustered: boolean, cores: number): Collection {
  return isClustered && cores <= 1 ? "regular" : "last-resort";
}

/** Runs until the returned function is called. A collection of a 50 MB heap takes about 0.3 s. */
export function returnIdleMemory(isClustered: boolean): () => void {
  const plan = new ReturnPlan();
  let before = 0;
  const timer = setInterval(async () => {
    const used = await cpuTime();
    const held = ownMemory();
    const due = plan.due(used - before, held);
    if (due === "everything") {
      await returnMemory(idleCollectionOf(isClustered, navigator.hardwareConcurrency));
      plan.returned(held, ownMemory());
    } else if (due === "freed") trim();
    else if (due === "young") await collect({ type: "minor" });
    before = await cpuTime();
  }, INTERVAL);
  Deno.unrefTimer(timer as unknown as number);
  return () => clearInterval(timer);
}

/**
 * Moves the objects of the start-up to the old generation, which takes two collections of 10 to 25 ms. Otherwise they
 * would fall into the first burst of requests, when the code is not yet compiled either.
 */
export function promoteStartupObjects(): void {
  for (const delay of [0, 20]) {
    Deno.unrefTimer(setTimeout(() => collect({ type: "minor" }), delay) as unknown as number);
  }
}

/**
 * Returns the process's CPU time in milliseconds. The module is loaded after the start, so that it does not slow that.
 */
async function cpuTime(): Promise<number> {
  const { user, system } = (await import("node:process")).default.cpuUsage();
  return (user + system) / 1_000;
}

/** Decides when memory is returned. */
export class ReturnPlan {
  /** Busy intervals since memory was last returned. */
  #busy = 0;
  /** The smallest size after a collection, in bytes. */
  #least = -Infinity;
  /** The idle intervals until the next collection, and between that and the one after. */
  #wait = FIRST_PAUSE;
  #pause = NEXT_PAUSE;

  /**
   * Returns what to do now; `young` only resets the young generation. `used` is the CPU time of the last interval in
   * milliseconds, and `held` the memory in bytes.
   */
  due(used: number, held: number): "nothing" | "young" | "freed" | "everything" {
    if (used > BUSY || held < this.#least + GROWTH) {
      this.#wait = FIRST_PAUSE;
      this.#pause = NEXT_PAUSE;
      if (used <= BUSY) return "young";
      if (++this.#busy < TRIM_INTERVAL) return "nothing";
      this.#busy = 0;
      return "freed";
    }
    return --this.#wait > 0 ? "young" : "everything";
  }

  returned(before: number, after: number): void {
    this.#busy = 0;
    this.#least = this.#least === -Infinity ? after : Math.min(this.#least, after);
    this.#pause = before - after >= GROWTH ? NEXT_PAUSE : Math.min(2 * this.#pause, LONGEST_PAUSE);
    this.#wait = this.#pause;
  }
}

/**
 * - `incremental`: collects the young generation, and starts a full collection that runs beside the server.
 * - `regular`: a full collection that stops the server for 20 to 40 ms.
 * - `last-resort`: V8 also releases the pages that it keeps in reserve, about 20 MB.
 */
export type Collection = "incremental" | "regular" | "last-resort";

/** Collects garbage and makes the C library release its free memory, as far as the system allows. */
export async function returnMemory(collection: Collection = "regular"): Promise<void> {
  if (collection === "incremental") {
    await collect({ type: "minor" });
    startMarking();
  } else {
    // The second collection waits for the thread that frees buffers, which a busy machine may not run in time. Both run
    // before the caller allocates more.
    await Promise.all([collect({ type: "major", flavor: collection }), collect({ type: "minor" })]);
  }
  // V8 frees buffers on another thread.
  await new Promise((resolve) => setTimeout(resolve, FREEING));
  trim();
}

/**
 * V8 has no call that starts incremental marking, but starts it when buffers have grown by 64 to 128 MB, depending on
 * its version. The buffer is never touched, so it takes no physical memory.
 */
function startMarking(): void {
  try {
    new ArrayBuffer(MARKING_TRIGGER_BYTES);
  } catch {
    // The address space is limited.
  }
}

type Collector = (
  options: { readonly type: "major" | "minor"; readonly flavor?: "regular" | "last-resort" },
) => void;

/** What the runtime offers without `--expose-gc`. It ignores the options and always runs two full collections. */
let substitute: Collector | undefined;

async function collect(options: Parameters<Collector>[0]): Promise<void> {
  const { gc } = globalThis as { gc?: Collector };
  if (gc !== undefined) return gc(options);
  if (options.type === "major") (substitute ??= await exposedCollector())(options);
}

async function exposedCollector(): Promise<Collector> {
  try {
    const [v8, vm] = await Promise.all([import("node:v8"), import("node:vm")]);
    v8.setFlagsFromString("--expose-gc");
    return vm.runInNewContext("gc") as Collector;
  } catch {
    return () => {};
  }
}

const allocator = systemFunctions(["linux"], { malloc_trim: { parameters: ["usize"], result: "i32" } });

/** Makes the C library release its free memory. Returns whether it could be asked to. Exported for tests. */
export function trim(): boolean {
  return allocator()?.malloc_trim(0n) !== undefined;
}

/** Measures the memory of a test's own objects, independently of other activity on the machine. */
import v8 from "node:v8";
import vm from "node:vm";

/** Runs a full garbage collection. */
const collect: () => void = (() => {
  v8.setFlagsFromString("--expose-gc");
  return vm.runInNewContext("gc");
})();

/**
 * Returns the bytes of objects and buffers in this test module's isolate. RSS would be meaningless, because modules run
 * in parallel in one process.
 */
export function ownMemory(): number {
  collect();
  const { heapUsed, external } = Deno.memoryUsage();
  return heapUsed + external;
}

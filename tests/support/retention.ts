/** Checks what the garbage collector can free. Run such a test with `testInOwnProcess`. */
import { returnMemory } from "../../src/system/memory/idle_memory.ts";

/** Collects garbage, and returns how many of the objects are still reachable. */
export async function countRetained(references: readonly WeakRef<object>[]): Promise<number> {
  // A weak reference keeps its target alive until the end of the task that created it.
  await new Promise((resolve) => setTimeout(resolve));
  await returnMemory();
  return references.filter((reference) => reference.deref() !== undefined).length;
}

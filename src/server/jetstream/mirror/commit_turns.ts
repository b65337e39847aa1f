/** Runs the commits of all mirrors and sources one after the other while their memory is short. */
import type { CopyMemory } from "../../../protocol/copy_memory.ts";

const lastCommits = new WeakMap<CopyMemory, Promise<unknown>>();

export function inTurn<T>(memory: CopyMemory, commit: () => Promise<T>): Promise<T> {
  if (memory.mayOverlapCommits) return commit();
  const result = (lastCommits.get(memory) ?? Promise.resolve()).then(commit, commit);
  lastCommits.set(memory, result);
  return result;
}

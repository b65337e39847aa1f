/** Returns a function that keeps the results of `compute` for its last `limit` different arguments. */
export function keepingRecent<T>(limit: number, compute: (key: string) => T): (key: string) => T {
  const kept = new Map<string, { readonly value: T }>();
  return (key) => {
    const entry = kept.get(key) ?? { value: compute(key) };
    kept.delete(key);
    kept.set(key, entry);
    for (const oldest of kept.keys()) {
      if (kept.size <= limit) break;
      kept.delete(oldest);
    }
    return entry.value;
  };
}

/** Returns a function that keeps the results of `compute` for its last `limit` keys. The key must determine the result. */
export function keepingRecent<T, Rest extends unknown[]>(
  limit: number,
  compute: (key: string, ...rest: Rest) => T,
): typeof compute {
  const kept = new Map<string, { readonly value: T }>();
  return (key, ...rest) => {
    const entry = kept.get(key) ?? { value: compute(key, ...rest) };
    kept.delete(key);
    kept.set(key, entry);
    for (const oldest of kept.keys()) {
      if (kept.size <= limit) break;
      kept.delete(oldest);
    }
    return entry.value;
  };
}

/** A connection whose reads return the given parts, and then its end. It records what is done with it. */
export function scriptedConnection(...parts: ArrayLike<number>[]) {
  const connection = {
    local: { host: "127.0.0.1", port: 1 },
    remote: { host: "127.0.0.1", port: 2 },
    written: [] as number[],
    isClosed: false,
    async read(into: Uint8Array): Promise<number> {
      const part = Uint8Array.from(parts.shift() ?? []);
      if (part.length > into.length) parts.unshift(part.subarray(into.length));
      into.set(part.subarray(0, into.length));
      return Math.min(part.length, into.length);
    },
    async write(bytes: Uint8Array): Promise<void> {
      connection.written.push(...bytes);
    },
    close(): void {
      connection.isClosed = true;
    },
  };
  return connection;
}

/** Bounds a wait in time, so that a test that hangs fails with a reason. */

/** The timeout of every wait in tests, in milliseconds. Only a hang reaches it, even on a slow or busy machine. */
export const TEST_TIMEOUT = 300_000;

/** Returns `promise`, or rejects with the result of `problem` if it does not settle in time. */
export async function deadline<T>(promise: Promise<T>, problem: () => Error): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const over = new Promise<never>((_resolve, reject) => {
    timer = setTimeout(() => reject(problem()), TEST_TIMEOUT);
  });
  try {
    return await Promise.race([promise, over]);
  } finally {
    clearTimeout(timer);
  }
}

/** Polls until the result is not `undefined`. For state that has no change notification, such as a monitoring page. */
export async function eventually<T>(
  ask: () => Promise<T | undefined> | T | undefined,
  what: string,
): Promise<T> {
  const end = performance.now() + TEST_TIMEOUT;
  for (;;) {
    const response = await ask();
    if (response !== undefined) return response;
    if (performance.now() > end) throw new Error(`${what} did not happen within ${TEST_TIMEOUT} ms`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

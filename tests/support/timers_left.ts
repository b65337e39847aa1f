/** Returns the delays of the timers that `act` has set, and that have neither fired nor been cleared when it ends. */
export async function timersLeftBy(act: () => unknown): Promise<number[]> {
  const { setTimeout, clearTimeout } = globalThis;
  const pending = new Map<unknown, number>();
  Object.assign(globalThis, {
    setTimeout(wake: () => void, delay = 0) {
      const timer = setTimeout(() => (pending.delete(timer), wake()), delay);
      pending.set(timer, delay);
      return timer;
    },
    clearTimeout: (timer: ReturnType<typeof setTimeout>) => (pending.delete(timer), clearTimeout(timer)),
  });
  try {
    await act();
    return [...pending.values()];
  } finally {
    Object.assign(globalThis, { setTimeout, clearTimeout });
  }
}

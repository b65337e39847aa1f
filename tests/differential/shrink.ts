/** Reduces a failing history until no single step, message or field can be removed. */
import type { Fields, History, Step } from "./history.ts";

/** `failingPrefix` runs a history and returns it up to the step that fails, or `undefined` if none does. */
export async function shrink(
  history: History,
  failingPrefix: (candidate: History) => Promise<History | undefined>,
): Promise<History> {
  let smallest = history;
  const attempt = async (candidate: History): Promise<boolean> => {
    const failing = await failingPrefix(candidate);
    smallest = failing ?? smallest;
    return failing !== undefined;
  };
  let previous: History | undefined;
  while (previous !== smallest) {
    previous = smallest;
    // The first step creates the stream and always stays.
    for (let size = Math.max(1, smallest.length >> 2); size >= 1; size >>= 1) {
      for (let end = smallest.length - 1; end > 1; end = Math.min(end - size, smallest.length - 1)) {
        await attempt([...smallest.slice(0, Math.max(1, end - size)), ...smallest.slice(end)]);
      }
    }
    for (let i = 0; i < smallest.length; i++) {
      for (let k = 0; i < smallest.length;) {
        const simpler = simplerSteps(smallest[i]!)[k];
        if (simpler === undefined) break;
        if (!await attempt(smallest.with(i, simpler))) k++;
      }
    }
  }
  return smallest;
}

/** These fields keep timers from firing and streams from capturing the wrong subjects. */
const ESSENTIAL = ["subjects", "ack_wait", "ack_policy"];

function simplerSteps(step: Step): Step[] {
  if (step.kind === "update consumer") return [];
  if ("fields" in step) return withOneFieldLess(step.fields).map((fields) => ({ ...step, fields }));
  if (step.kind === "ack") return step.back > 0 ? [{ ...step, back: 0 }, { ...step, back: step.back - 1 }] : [];
  if (step.kind !== "publish") return [];
  const { messages } = step;
  return messages.flatMap((message, i) => [
    ...(messages.length > 1 ? [messages.toSpliced(i, 1)] : []),
    ...withOneFieldLess(message.fields).map((fields) => messages.with(i, { ...message, fields })),
  ]).map((fewer) => ({ ...step, messages: fewer }));
}

function withOneFieldLess(fields: Fields): Fields[] {
  const entries = Object.entries(fields);
  return entries.flatMap(([name], i) => ESSENTIAL.includes(name) ? [] : [Object.fromEntries(entries.toSpliced(i, 1))]);
}

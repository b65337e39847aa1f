/** `-sl`: signals a running server. */
import type { SignalRequest } from "../config/mod.ts";
import { processesNamed, sendSignal } from "../system/mod.ts";
import { messageOf } from "../protocol/errors.ts";

/** The process name of a running server. */
const PROGRAM = "nats-streaming-server";

/** Sends the signal. Returns the Go server's error text on failure. */
export function signalServer({ signal, pid }: SignalRequest): string | undefined {
  if (pid !== undefined) return send(pid, signal);
  let running: number[];
  try {
    running = processesNamed(PROGRAM);
  } catch {
    return "unable to resolve pid, try providing one";
  }
  if (running.length === 0) return `no ${PROGRAM} processes running`;
  if (running.length > 1) return `multiple ${PROGRAM} processes running:\n${running.join("\n")}`;
  return send(running[0]!, signal);
}

function send(pid: number, signal: SignalRequest["signal"]): string | undefined {
  try {
    sendSignal(pid, signal);
    return undefined;
  } catch (error) {
    const text = messageOf(error);
    return /ESRCH|no such process/i.test(text) ? "no such process" : text;
  }
}

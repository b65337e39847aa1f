/// <reference lib="deno.worker" />
/**
 * A worker that pings one server and finds the most CPU time that the server spent between a PING and its PONG. Unlike
 * the round-trip time, that does not depend on the machine's load. The first message starts it and the second stops it.
 */
import { setPriority } from "node:os";
import { cpuTime, sleep, threadCpuTime } from "./usage.ts";

export interface ProbeTarget {
  readonly pid: number;
  readonly port: number;
  /** The main thread serves all clients, so the collector's and the compiler's threads are not counted. */
  readonly isSingleThreaded: boolean;
}

const INTERVAL = 5;
const encoder = new TextEncoder();
const decoder = new TextDecoder();
let isRunning = false;

/** On a busy machine, the server's work would count as a stall while this thread waits for a CPU to read the PONG. */
function raisePriority(): void {
  try {
    // On Linux this concerns only the calling thread.
    setPriority(-15);
  } catch {
    // Without the privilege, stalls may be overestimated.
  }
}

async function probe({ pid, port, isSingleThreaded }: ProbeTarget): Promise<void> {
  using connection = await Deno.connect({ hostname: "127.0.0.1", port });
  raisePriority();
  const buffer = new Uint8Array(4_096);
  const used = () => isSingleThreaded ? threadCpuTime(pid, pid) : cpuTime(pid);
  const roundTrip = async (text: string) => {
    await connection.write(encoder.encode(text));
    for (let received = ""; !received.includes("PONG");) {
      const count = await connection.read(buffer);
      if (count === null) throw new Error("the server closed the probe's connection");
      received += decoder.decode(buffer.subarray(0, count));
    }
  };
  await roundTrip(`CONNECT {"verbose":false}\r\nPING\r\n`);
  self.postMessage("started");
  let longest = 0;
  do {
    const before = used();
    await roundTrip("PING\r\n");
    longest = Math.max(longest, used() - before);
    await sleep(INTERVAL);
  } while (isRunning);
  self.postMessage(longest);
}

self.onmessage = ({ data }: MessageEvent<ProbeTarget | "stop">) => {
  isRunning = data !== "stop";
  if (data !== "stop") void probe(data);
};

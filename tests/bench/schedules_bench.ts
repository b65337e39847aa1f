/**
 * Measures a standalone server with many delayed messages: its CPU time and memory while they wait, and the latency of
 * another client's publishes while all of them are due at once. Needs Linux.
 *
 *     deno run -A tests/bench/schedules_bench.ts [schedules] [seconds until they are due]
 */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, headers } from "@nats-io/transport-node";
import { Scenario } from "../support/scenario.ts";
import { anonymousMemory, cpuTime, sleep } from "./growth/usage.ts";

const [count = 1_000_000, seconds = 120] = Deno.args.map(Number);
const BATCH = 2_000;
const IDLE = 10_000;
const TIMEOUT = 60_000;

async function report(when: string, pid: number): Promise<void> {
  const before = cpuTime(pid);
  await sleep(IDLE);
  const [used, memory] = [cpuTime(pid) - before, anonymousMemory(pid)].map(Math.round);
  console.log(`${when}: ${used} ms of CPU time in ${IDLE / 1_000} s, ${memory} MB`);
}

const fixture = new Scenario();
try {
  const { server, url } = await fixture.server(["-js", "-sd", "store"]);
  await using nc = await connect({ servers: url });
  const js = jetstream(nc, { timeout: TIMEOUT });
  const { streams } = await jetstreamManager(nc, { timeout: TIMEOUT });
  await streams.add({ name: "LATER", subjects: ["later.*", "due"], allow_msg_schedules: true });
  await streams.add({ name: "OTHER", subjects: ["other.*"] });
  await report("no schedules", server.pid);

  const due = Date.now() + seconds * 1_000;
  const block = headers();
  block.set("Nats-Schedule", `@at ${new Date(due).toISOString()}`);
  block.set("Nats-Schedule-Target", "due");
  const [began, cpuAtStart] = [performance.now(), cpuTime(server.pid)];
  for (let i = 1; i <= count; i++) {
    if (i % BATCH > 0 && i < count) nc.publish(`later.${i}`, "payload", { headers: block });
    else await nc.request(`later.${i}`, "payload", { headers: block, timeout: TIMEOUT });
  }
  const [took, used] = [performance.now() - began, cpuTime(server.pid) - cpuAtStart].map(Math.round);
  console.log(`stored ${count} schedules in ${took} ms, with ${used} ms of CPU time`);
  await sleep(Math.max(0, due - Date.now() - IDLE - 1_000));
  await report("waiting", server.pid);
  assert.ok(Date.now() < due, "the schedules were due too soon: allow more seconds");

  await sleep(due - Date.now());
  const latencies: number[] = [];
  const cpuBefore = cpuTime(server.pid);
  while ((await streams.info("LATER")).state.last_seq < 2 * count) {
    const sent = performance.now();
    await js.publish("other.1", "payload");
    latencies.push(performance.now() - sent);
  }
  const { messages, last_seq: last } = (await streams.info("LATER")).state;
  assert.deepEqual([messages, last], [count, 2 * count]);
  latencies.sort((a, b) => a - b);
  const [median, p99, most] = [0.5, 0.99, 1].map((share) =>
    latencies[Math.ceil(share * latencies.length) - 1]!.toFixed(1)
  );
  console.log(`fired in ${Date.now() - due} ms, with ${Math.round(cpuTime(server.pid) - cpuBefore)} ms of CPU time`);
  console.log(`${latencies.length} publishes meanwhile: median ${median} ms, p99 ${p99} ms, maximum ${most} ms`);
} finally {
  await fixture.end(false);
}

import assert from "node:assert/strict";
import { leastOf, limitFiles, memoryLimit } from "./memory_limit.ts";

Deno.test("control group limits are looked up in the group and its ancestors, for both versions", () => {
  assert.deepEqual(limitFiles("0::/system.slice/nats.service\n"), [
    "/sys/fs/cgroup/system.slice/nats.service/memory.max",
    "/sys/fs/cgroup/system.slice/memory.max",
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/system.slice/nats.service/memory.high",
    "/sys/fs/cgroup/system.slice/memory.high",
    "/sys/fs/cgroup/memory.high",
  ]);
  assert.deepEqual(limitFiles("5:cpu,cpuacct:/docker/1f\n4:memory:/docker/1f\n1:name=systemd:/docker/1f\n0::/\n"), [
    "/sys/fs/cgroup/memory/docker/1f/memory.limit_in_bytes",
    "/sys/fs/cgroup/memory/docker/memory.limit_in_bytes",
    "/sys/fs/cgroup/memory/memory.limit_in_bytes",
    "/sys/fs/cgroup/memory.max",
    "/sys/fs/cgroup/memory.high",
  ]);
  assert.deepEqual(limitFiles(""), []);
});

Deno.test("the smallest limit applies, and unlimited ones are ignored", () => {
  assert.equal(leastOf([Number("max\n"), Number(""), Number("134217728\n"), 24e9]), 134_217_728);
  assert.equal(leastOf([Number("max")]), 0);
  assert.ok(memoryLimit() > 0 && memoryLimit() <= Deno.systemMemoryInfo().total);
});

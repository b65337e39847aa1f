/**
 * States how the platforms differ, and checks the row of the one that it runs on. What they have in common is in
 * `tests/conformance/files.ts`. `deno task test:platforms` runs both on other platforms.
 */
import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import type { Files, OpenFile } from "../ports/files.ts";
import { denoCommand, testInOwnProcess } from "../../tests/support/own_process.ts";
import { systemFunctions } from "./c_library.ts";
import { diskCalls } from "./files/disk_calls.ts";
import { effectiveLimits, openFileLimits, raiseFileLimit } from "./files/file_limit.ts";
import { isEntryName, systemFiles } from "./files/files.ts";
import { trim } from "./memory/idle_memory.ts";
import { mapBuffers } from "./memory/memory_pressure.ts";
import { openFiles } from "./process.ts";
import { platformProtections } from "./protections.ts";
import { refusalToSend } from "./signals.ts";

const POSIX = {
  takesAnyName: true,
  /** Elsewhere it depends on the file system, so the server closes a file before it replaces it. */
  replacesOpenFiles: true,
  syncsDirectories: true,
  sendsSignals: true,
  hearsUserSignals: true,
  hasDescriptorLimit: true,
};
const PLATFORMS = new Map([
  ["linux", { ...POSIX, timesOutDiskCalls: true, tunesAllocator: true }],
  ["darwin", { ...POSIX, timesOutDiskCalls: false, tunesAllocator: false }],
  ["windows", {
    takesAnyName: false,
    replacesOpenFiles: false,
    syncsDirectories: false,
    sendsSignals: false,
    hearsUserSignals: false,
    hasDescriptorLimit: false,
    timesOutDiskCalls: false,
    tunesAllocator: false,
  }],
]);
const here = PLATFORMS.get(Deno.build.os);
assert.ok(here !== undefined, `${Deno.build.os} is not a supported platform`);

function fileTest(name: string, run: (files: Files, folder: string) => void, ignore = false): void {
  Deno.test(`platform: ${name}`, { ignore }, () => {
    const folder = Deno.makeTempDirSync();
    try {
      run(systemFiles(), folder);
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
  });
}

Deno.test("platform: the protections are those of the manual", () => {
  const { timesOutDiskCalls, syncsDirectories } = here;
  assert.deepEqual({ ...platformProtections() }, { timesOutDiskCalls, syncsDirectories });
});

fileTest("an accepted name is one directory, which is listed unchanged", (files, folder) => {
  const special = ["a\\b", "a:b", "a|b", "a?", "a*", 'a"', "a<", "a>", "a\x01", "a.", "a ", "nul", "COM1.x", "aux .x"];
  const ordinary = ["console", "com10", "a.con", "$JS.@a%0020.B", " a", "x".repeat(255)];
  assert.deepEqual(special.filter((name) => isEntryName(name, "windows")), []);
  assert.deepEqual(["", ".", "..", "a/b", "a\0"].filter((name) => files.acceptsName?.(name)), []);
  const accepted = [...special, ...ordinary].filter((name) => files.acceptsName?.(name));
  assert.deepEqual(accepted, here.takesAnyName ? [...special, ...ordinary] : ordinary);
  for (const name of accepted) {
    files.makeDirectory(`${folder}/${name}`);
    files.lock(`${folder}/${name}/lock`)?.release();
    assert.deepEqual(files.list(`${folder}/${name}`).map(({ name }) => name), ["lock"]);
  }
  assert.deepEqual(files.list(folder).map(({ name }) => name), accepted.toSorted());
});

fileTest("this lock and the runtime's, which earlier releases take, exclude each other", (files, folder) => {
  const lock = files.lock(`${folder}/lock`);
  using earlier = Deno.openSync(`${folder}/lock`, { write: true });
  assert.ok(lock !== undefined && !earlier.tryLockSync(true));
  lock.release();
  assert.ok(earlier.tryLockSync(true));
  assert.equal(files.lock(`${folder}/lock`), undefined);
});

fileTest("an open file can be replaced", (files, folder) => {
  const old = files.open(`${folder}/old`, { mode: "new" });
  old.writeAt(new Uint8Array(3), 0);
  files.open(`${folder}/new`, { mode: "new" }).close();
  files.rename(`${folder}/new`, `${folder}/old`);
  assert.deepEqual([old.size(), Deno.statSync(`${folder}/old`).size], [3, 0]);
  old.close();
}, !here.replacesOpenFiles);

fileTest("a log file can be renamed while it is open", (files, folder) => {
  const descriptor = openSync(`${folder}/log`, "a");
  files.rename(`${folder}/log`, `${folder}/log.1`);
  closeSync(openSync(`${folder}/log`, "a"));
  closeSync(descriptor);
  assert.deepEqual(files.list(folder).map(({ name }) => name), ["log", "log.1"]);
});

fileTest("failures have the same codes everywhere", (files, folder) => {
  files.open(`${folder}/file`, { mode: "new" }).close();
  assert.throws(() => files.makeDirectory(`${folder}/file`), { code: "exists" });
  assert.throws(() => files.list(`${folder}/file`), { code: "other" });
  assert.throws(() => files.syncDirectory(`${folder}/none`), { code: "not-found" });
  assert.throws(() => files.lock(`${folder}/none/lock`), { code: "not-found" });
  assert.throws(() => files.open(folder, { mode: "read" }), { name: "FileFailed" });
  const { free = 0, size = 0 } = files.space?.(folder) ?? {};
  assert.ok(free > 0 && free <= size, `${free} of ${size} bytes are free`);
});

fileTest("a durable write with a timeout completes", (files, folder) => {
  const file = files.open(`${folder}/file`, { mode: "new" });
  assert.equal(file.writeWithin?.(60_000, new Uint8Array(5), 0, true), undefined);
  assert.equal(file.size(), 5);
  file.close();
});

Deno.test("platform: a disk call reports the system's error", { ignore: !here.timesOutDiskCalls }, () => {
  const [EBADF, UNUSED_DESCRIPTOR] = [9, 1 << 30];
  assert.equal(diskCalls()?.ask(UNUSED_DESCRIPTOR, "write", 60_000).error, EBADF);
});

Deno.test(
  "platform: functions come from the first library that has them",
  { ignore: Deno.build.os !== "linux" },
  () => {
    const symbols = { cos: { parameters: ["f64"], result: "f64" } } as const;
    assert.equal(systemFunctions(["linux"], symbols, ["none.so", "libc.so.6", "libm.so.6"])()?.cos(0), 1);
    assert.equal(systemFunctions(["linux"], symbols, ["libc.so.6"])(), undefined);
    assert.equal(systemFunctions(["darwin"], symbols, ["libm.so.6"])(), undefined);
  },
);

Deno.test("platform: the process can execute another program", { ignore: Deno.build.os !== "linux" }, async () => {
  const program = `import { execute } from ${JSON.stringify(import.meta.resolve("./runtime_environment.ts"))};
    execute("/bin/sh", new TextEncoder().encode(["sh", "-c", "echo $$ $1", "", "two words", ""].join("\\0")));`;
  const child = new Deno.Command(denoCommand, { args: ["eval", program], stdin: "null", stdout: "piped" }).spawn();
  assert.equal(new TextDecoder().decode((await child.output()).stdout), `${child.pid} two words\n`);
});

Deno.test("platform: signals", () => {
  assert.equal(refusalToSend("SIGTERM") === undefined, here.sendsSignals);
  const hears = (signal: Deno.Signal) => {
    const listener = () => {};
    try {
      Deno.addSignalListener(signal, listener);
      Deno.removeSignalListener(signal, listener);
      return true;
    } catch {
      return false;
    }
  };
  assert.deepEqual([hears("SIGINT"), hears("SIGUSR2")], [true, here.hearsUserSignals]);
});

Deno.test("platform: an infinite hard limit counts as the kernel's limit for a process", () => {
  assert.deepEqual(effectiveLimits(256n, 2n ** 63n - 1n, 61_440), { soft: 256, hard: 61_440 });
  assert.deepEqual(effectiveLimits(256n, 1024n, 61_440), { soft: 256, hard: 1024 });
});

testInOwnProcess(import.meta.url, "platform: limits and the allocator", async () => {
  assert.deepEqual([trim(), mapBuffers()], [here.tunesAllocator, here.tunesAllocator]);
  const files = systemFiles();
  const setLimit = systemFunctions(["linux", "darwin"], {
    setrlimit: { parameters: ["i32", "buffer"], result: "i32" },
  })()?.setrlimit;
  const { hard } = openFileLimits();
  assert.equal(hard > 0, here.hasDescriptorLimit);
  if (here.hasDescriptorLimit) {
    assert.equal(setLimit?.(Deno.build.os === "darwin" ? 8 : 7, BigUint64Array.of(256n, BigInt(hard))), 0);
    const { open, max } = openFiles();
    assert.ok(open > 2 && open < max && max === 256, `${open} of ${max}`);
  }
  const opened: OpenFile[] = [];
  assert.throws(() => {
    for (;;) opened.push(files.open(Deno.execPath(), { mode: "read" }));
  }, { code: "too-many-open" });
  assert.ok(opened.length < files.openLimit && opened.length > files.openLimit - 100, `${opened.length} were opened`);
  for (const file of opened) file.close();
  assert.equal(raiseFileLimit(), hard);
});

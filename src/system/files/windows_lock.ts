/**
 * File locks on Windows. They are mandatory there: the runtime's lock covers the whole file, so nobody can read or
 * write it, not even the holder through another handle. This lock covers only the last two possible offsets. The first
 * is in the range that the runtime locks, as earlier releases do, and the second is the one that the Go server locks in
 * its Raft log.
 */
import type { FileLock } from "../../ports/files.ts";
import { systemFunctions } from "../c_library.ts";

const kernel = systemFunctions(["windows"], {
  CreateFileW: { parameters: ["buffer", "u32", "u32", "pointer", "u32", "u32", "pointer"], result: "isize" },
  LockFileEx: { parameters: ["isize", "u32", "u32", "u32", "u32", "buffer"], result: "i32" },
  UnlockFileEx: { parameters: ["isize", "u32", "u32", "u32", "buffer"], result: "i32" },
  CloseHandle: { parameters: ["isize"], result: "i32" },
  GetLastError: { parameters: [], result: "u32" },
});

/** Values of <windows.h>. */
const GENERIC_READ = 0x8000_0000, SHARE_ALL = 7, OPEN_EXISTING = 3, ATTRIBUTE_NORMAL = 0x80, INVALID_HANDLE = -1n;
const EXCLUSIVE_WITHOUT_WAITING = 3, ERROR_LOCK_VIOLATION = 33;
const LOCKED_BYTES = 2;

/** Whether {@link lockOnWindows} can be used. */
export function hasWindowsLocks(): boolean {
  return kernel() !== undefined;
}

/** Locks an existing file. Returns `undefined` if any process holds the lock. */
export function lockOnWindows(path: string): FileLock | undefined {
  const calls = kernel();
  if (calls === undefined) throw new Error("the system's file locks cannot be called");
  const name = widePath(path);
  const handle = BigInt(calls.CreateFileW(name, GENERIC_READ, SHARE_ALL, null, OPEN_EXISTING, ATTRIBUTE_NORMAL, null));
  if (handle === INVALID_HANDLE) throw new Error(`error ${calls.GetLastError()} of the system`);
  if (calls.LockFileEx(handle, EXCLUSIVE_WITHOUT_WAITING, 0, LOCKED_BYTES, 0, lockedOffset()) === 0) {
    const error = calls.GetLastError();
    calls.CloseHandle(handle);
    // The runtime may have reset the error between the two calls.
    if (error === ERROR_LOCK_VIOLATION || error === 0) return undefined;
    throw new Error(`error ${error} of the system`);
  }
  let isHeld = true;
  return {
    release() {
      if (!isHeld) return;
      isHeld = false;
      // Closing alone releases the lock only eventually.
      calls.UnlockFileEx(handle, 0, LOCKED_BYTES, 0, lockedOffset());
      calls.CloseHandle(handle);
    },
  };
}

/** An `OVERLAPPED` structure, whose third member is the offset. */
function lockedOffset(): BigUint64Array<ArrayBuffer> {
  return BigUint64Array.of(0n, 0n, 2n ** 64n - BigInt(LOCKED_BYTES), 0n);
}

/** Returns zero-terminated UTF-16, in the form that is not limited to 260 characters. */
function widePath(path: string): Uint16Array<ArrayBuffer> {
  const full = `${process.getBuiltinModule("node:path").toNamespacedPath(path)}\0`;
  return Uint16Array.from({ length: full.length }, (_, i) => full.charCodeAt(i));
}

/**
 * An exclusive file lock by flock(2), which is released however the process ends. The Go server locks by fcntl(2),
 * which flock does not exclude. For Windows, see `windows_lock.ts`.
 */
import type { FileLock } from "../../ports/files.ts";
import { hasWindowsLocks, lockOnWindows } from "./windows_lock.ts";

/**
 * Takes the lock, creating the file if necessary. Returns `undefined` if any process holds it. Throws Deno's errors.
 */
export function lockFile(path: string): FileLock | undefined {
  const file = openForLocking(path);
  if (file === undefined) return undefined;
  if (hasWindowsLocks()) {
    file.close();
    return lockOnWindows(path);
  }
  try {
    const taken = typeof file.tryLockSync === "function" ? file.tryLockSync(true) : tryLockWithoutHelp(file);
    if (!taken) {
      file.close();
      return undefined;
    }
  } catch (error) {
    file.close();
    throw error;
  }
  let held = true;
  return {
    release() {
      if (!held) return;
      held = false;
      // Closing is not enough while a process that is being started has a copy of the descriptor.
      file.unlockSync();
      file.close();
    },
  };
}

/** Returns `undefined` if another process has opened the file exclusively, as the Go server does on Windows. */
function openForLocking(path: string): Deno.FsFile | undefined {
  try {
    return Deno.openSync(path, { read: true, write: true, create: true });
  } catch (error) {
    if (Deno.build.os === "windows" && (error as { code?: unknown }).code === "EBUSY") return undefined;
    throw error;
  }
}

/**
 * Deno before 2.6 has only a blocking lock. The kernel's list shows whether it would block. A lock that the list does
 * not show, such as another container's, is waited for, so that two processes never both continue.
 */
function tryLockWithoutHelp(file: Deno.FsFile): boolean {
  if (listedAsLocked(file.statSync(), kernelLocks())) return false;
  file.lockSync(true);
  return true;
}

function kernelLocks(): string {
  try {
    return Deno.readTextFileSync("/proc/locks");
  } catch {
    return "";
  }
}

/** Exported for tests. Whether a text in the format of `/proc/locks` shows a held flock on this file. */
export function listedAsLocked(info: { dev: number; ino: number | null }, locks: string): boolean {
  // `1: FLOCK  ADVISORY  WRITE 4242 fd:01:1835010 0 EOF`; a waiting process has `->` after the number.
  for (const line of locks.split("\n")) {
    const fields = line.trim().split(/\s+/);
    if (fields[1] !== "FLOCK") continue;
    const [major, minor, inode] = (fields[5] ?? "").split(":");
    if (Number(inode) === info.ino && sameDevice(info.dev, parseInt(major!, 16), parseInt(minor!, 16))) return true;
  }
  return false;
}

function sameDevice(device: number, major: number, minor: number): boolean {
  const number = BigInt(device);
  const deviceMajor = ((number >> 8n) & 0xfffn) | ((number >> 32n) & 0xfffff000n);
  const deviceMinor = (number & 0xffn) | ((number >> 12n) & 0xffffff00n);
  return Number(deviceMajor) === major && Number(deviceMinor) === minor;
}

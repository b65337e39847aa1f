/**
 * A disk that a test can stall: a file system in a file on a loop device. That file is in a second such file system,
 * which can be frozen. The kernel then still accepts writes, but no fsync completes, as with an unresponsive disk.
 * Everything is in memory, so the load on the machine's own disk does not matter. Needs Linux, root and e2fsprogs.
 */
import { findProgram } from "../support/processes/programs.ts";

export const canHangDisks = ["mkfs.ext4", "fsfreeze"].every((each) => findProgram(each) !== undefined);

/** The sizes of the inner and the outer file system, in bytes. */
const SIZE = 256 * 1024 * 1024, OUTER_SIZE = 320 * 1024 * 1024;

async function run(program: string, ...args: string[]): Promise<void> {
  const { success, stderr } = await new Deno.Command(program, { args, stdin: "null" }).output();
  if (!success) throw new Error(`${program} ${args.join(" ")}: ${new TextDecoder().decode(stderr).trim()}`);
}

/** Makes a file system of `size` bytes in the file `image`, and mounts it at `folder`. */
async function mountImage(image: string, size: number, folder: string): Promise<void> {
  Deno.writeFileSync(image, new Uint8Array(0));
  Deno.truncateSync(image, size);
  await run("mkfs.ext4", "-q", image);
  await run("mount", "-o", "loop", image, folder);
}

export class HostDisk {
  readonly folder: string;
  #hangs = false;
  #mounts: readonly string[] = [];

  private constructor(folder: string) {
    this.folder = folder;
  }

  get #memory(): string {
    return `${this.folder}.memory`;
  }

  get #outer(): string {
    return `${this.folder}.outer`;
  }

  /** Creates `folder` and mounts the disk there. */
  static async make(folder: string): Promise<HostDisk> {
    const disk = new HostDisk(folder);
    for (const each of [folder, disk.#memory, disk.#outer]) Deno.mkdirSync(each);
    await run("mount", "-t", "tmpfs", "tmpfs", disk.#memory);
    await mountImage(`${disk.#memory}/image`, OUTER_SIZE, disk.#outer);
    await mountImage(`${disk.#outer}/image`, SIZE, folder);
    disk.#mounts = [folder, disk.#outer, disk.#memory];
    return disk;
  }

  /** As {@link make}, for a faster disk of `size` bytes that cannot be stalled. */
  static async inMemory(folder: string, size: number): Promise<HostDisk> {
    const disk = new HostDisk(folder);
    Deno.mkdirSync(folder);
    await run("mount", "-t", "tmpfs", "-o", `size=${size}`, "tmpfs", folder);
    disk.#mounts = [folder];
    return disk;
  }

  /** Blocks every fsync, and its caller, from now on. */
  async hang(): Promise<void> {
    this.#hangs = true;
    await run("fsfreeze", "-f", this.#outer);
  }

  async respond(): Promise<void> {
    if (this.#hangs) await run("fsfreeze", "-u", this.#outer);
    this.#hangs = false;
  }

  async remove(): Promise<void> {
    for (const each of this.#mounts) await run("umount", each);
  }
}

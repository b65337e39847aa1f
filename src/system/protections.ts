/** The protections that depend on the platform. */
import { diskCalls } from "./files/disk_calls.ts";

export interface Protections {
  /** Disk calls can time out, so that a cluster node survives a stalled disk. */
  readonly timesOutDiskCalls: boolean;
  /** The platform guarantees that the entries of an fsynced directory survive a power loss. */
  readonly syncsDirectories: boolean;
}

export function platformProtections(): Protections {
  return {
    // A getter, because only a cluster node needs the library.
    get timesOutDiskCalls() {
      return diskCalls() !== undefined;
    },
    syncsDirectories: Deno.build.os !== "windows",
  };
}

/** Warns of the protections that a server with these options would use, and that its platform lacks. */
import type { Options } from "../config/mod.ts";
import type { Protections } from "../system/mod.ts";

const STALLS =
  "Disk calls cannot time out on this system: a stalled disk blocks this node, with its NATS clients, until " +
  "the disk responds. That protection needs Linux with glibc";
const DIRECTORIES = "This system does not guarantee that directories are fsynced: a power loss may lose a file that " +
  "was just created. Keep the store on a local NTFS volume";

/** Returns the lines to log. */
export function missingProtections({ streaming: { store, cluster } }: Options, platform: Protections): string[] {
  const hasFiles = cluster.clustered || store.toUpperCase() === "FILE";
  return [
    ...cluster.clustered && !platform.timesOutDiskCalls ? [STALLS] : [],
    ...hasFiles && !platform.syncsDirectories ? [DIRECTORIES] : [],
  ];
}

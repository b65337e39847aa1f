/** Raft snapshots as bytes. */
import { joined } from "../../../src/protocol/bytes/bytes.ts";
import { encodeHeader, type Snapshot } from "../../../src/raft/snapshots/snapshot_format.ts";
import { crc32c } from "../../../src/raft/wire/mod.ts";

/** Encodes a snapshot as it is sent, and as it is stored without encryption. */
export function encodeSnapshot(clusterId: string, snapshot: Snapshot): Uint8Array {
  return joined([encodeHeader(clusterId, snapshot, false, crc32c(snapshot.state)), snapshot.state]);
}

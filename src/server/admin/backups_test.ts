import assert from "node:assert/strict";
import { backupCommands } from "./backups.ts";
import type { BackupSnapshots } from "./backup_snapshots.ts";
import { AdminRequest } from "./admin_request.ts";

Deno.test("a channel that is removed while it is read is gone, not empty", async () => {
  const channel = { name: "foo", incarnation: 1, last: 3, expiredBefore: 0 };
  const channels = new Map([["foo", channel]]);
  const stores = new Map([["foo", {
    messages: {
      first: 1,
      read: async (_from: number, to: number) => {
        channels.delete("foo");
        stores.delete("foo");
        return to + 1;
      },
    },
  }]]);
  const reader = { read: (name: string, from: number, to: number) => stores.get(name)!.messages.read(from, to) };
  const parts = { machine: { state: { channels } }, recorder: { channels: stores }, reader, clock: { now: () => 0 } };
  const read = backupCommands(
    parts as unknown as Parameters<typeof backupCommands>[0],
    {} as BackupSnapshots,
  )["backup.read"]!;
  assert.deepEqual(await read(new AdminRequest({ channel: "foo", incarnation: 1, last_seq: 3, from: 1, to: 3 })), {
    kind: "gone",
  });
});

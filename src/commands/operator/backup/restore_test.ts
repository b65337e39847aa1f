import assert from "node:assert/strict";
import { VirtualClock } from "../../../../tests/support/virtual/virtual_clock.ts";
import { FileFailed } from "../../../ports/files.ts";
import { CommandFailed } from "../../command.ts";
import { BackupWriter, readBackup } from "./backup_file.ts";
import type { Invocation } from "../operator_command.ts";
import { Restoring } from "./restore.ts";

const NAMES = ["a", "b", "c"];

function backupOfEmptyChannels(): Uint8Array {
  const bytes: number[] = [];
  const writer = new BackupWriter((more) => bytes.push(...more));
  for (const name of NAMES) {
    writer.add({ kind: "channel", value: { kind: "channel", name, incarnation: 1, first_seq: 1, last_seq: 0 } });
  }
  writer.add({ kind: "end", value: { channels: NAMES.length, messages: 0 } });
  return new Uint8Array(bytes);
}

/**
 * Restores against scripted replies, and returns the requests and the failure. `readable`: how much of the backup can
 * be read.
 */
async function failing(
  reply: (what: string, channel: string, restoring: Restoring) => object,
  readable = Infinity,
) {
  const asked: string[] = [];
  const admin = {
    ask: async (what: string, { channel }: { channel: string }) => {
      asked.push(`${what} ${channel}`);
      return reply(what, channel, restoring);
    },
  };
  const plan = new Map(NAMES.map((name) => {
    return [name, {
      name,
      target: name,
      first: 1,
      last: 0,
      subscriptions: [],
      stream: undefined,
      state: undefined,
      largest: 0,
      method: "plain" as const,
      times: {},
    }];
  }));
  const backup = backupOfEmptyChannels();
  let at = 0;
  const read = (into: Uint8Array) => {
    if (at > readable) throw new FileFailed("other", "backup", "cannot read backup");
    const piece = backup.subarray(at, at += into.length);
    into.set(piece);
    return piece.length;
  };
  const restoring = new Restoring({ admin, clock: new VirtualClock() } as unknown as Invocation, plan, "job");
  const error = await restoring.run(() => readBackup(read)).then(() => undefined, (error: unknown) => error);
  assert.ok(error instanceof CommandFailed);
  return { asked, error };
}

Deno.test("an unresponsive server is asked only once to roll back a partial restore", async () => {
  const { asked, error } = await failing((what, channel) => {
    if (what === "restore.channel" && channel !== "c") return { incarnation: 1 };
    throw new CommandFailed("no server replies", false, 2);
  });
  assert.equal(error.message, 'no server replies; what there is of a, b, c stays: remove it with "channel rm"');
  assert.equal(error.code, 2);
  assert.equal(asked.length, 4);
});

Deno.test("a restored channel that a client has published to is not rolled back", async () => {
  const { asked, error } = await failing((what, channel) => {
    if (channel === "c") throw new CommandFailed("too many channels");
    if (what === "channel.info") return { channel: { last_seq: channel === "a" ? 1 : 0 } };
    return { incarnation: 1 };
  });
  assert.equal(error.message, 'too many channels; what there is of a stays: remove it with "channel rm"');
  assert.deepEqual(asked.filter((each) => each.startsWith("channel.rm")), ["channel.rm b"]);
});

Deno.test("a restore is rolled back if the backup becomes unreadable", async () => {
  const { asked, error } = await failing(() => ({ incarnation: 1 }), 110);
  assert.equal(error.message, "cannot read backup; nothing was changed");
  assert.deepEqual(asked, ["restore.channel a", "channel.info a", "channel.rm a"]);
});

Deno.test("a restore is rolled back on an interrupt signal", async () => {
  const { asked, error } = await failing((_what, channel, restoring) => {
    if (channel === "b") restoring.interrupt();
    return { incarnation: 1 };
  });
  assert.deepEqual([error.message, error.code], ["interrupted; nothing was changed", 130]);
  assert.deepEqual(asked.filter((each) => each.startsWith("channel.rm")), ["channel.rm a", "channel.rm b"]);
  assert.ok(!asked.includes("restore.channel c"));
});

import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { Administration, type AdministrationDependencies } from "./administration.ts";
import { NotCommitted } from "../../ports/journal.ts";

const encoder = new TextEncoder();

/** Returns the reply to a command, from a server whose state is `state` and whose records of "foo" cannot be written. */
async function replyFor(
  command: string,
  state: object,
  fields?: object,
): Promise<{ response: Record<string, unknown>; log: RecordingLog }> {
  const log = new RecordingLog();
  const responses: string[] = [];
  const parts = {
    ...{ machine: { state }, log, serverId: "S", maxPayload: () => 1_000_000, journal: {}, clustered: false },
    clock: new VirtualClock(),
    recorder: {
      policy: {
        whenResumed: (channel: string) =>
          channel === "foo" ? Promise.reject(new NotCommitted("unknown", "the disk is full")) : undefined,
      },
    },
    outbound: {
      replyWhenLeased: (act: () => void) => act(),
      leading: true,
    },
  } as unknown as AdministrationDependencies;
  const buffer = encoder.encode(`reply${fields === undefined ? "" : JSON.stringify(fields)}`);
  const message = { buffer, replyStart: 0, replyEnd: 5, payloadStart: 5, payloadEnd: buffer.length } as Inbound;
  const publish = (_reply: Uint8Array, payload: Uint8Array) => responses.push(new TextDecoder().decode(payload)) > 0;
  await new Administration(parts).handle(command, message, { replies: { publish }, isSystem: () => false });
  assert.equal(responses.length, 1);
  return { response: JSON.parse(responses[0]!), log };
}

Deno.test("a command named like an Object.prototype member is unknown", async () => {
  for (const name of ["valueOf", "toString", "constructor", "hasOwnProperty", "__proto__", ""]) {
    const { response } = await replyFor(name, {});
    assert.deepEqual(response, { server: "S", part: 0, error: `there is no admin command ${JSON.stringify(name)}` });
  }
});

Deno.test("a command that throws unexpectedly is refused, and logged with its stack", async () => {
  const broken = {
    get channels(): never {
      throw new TypeError("not thought of");
    },
  };
  const unspeakable = { clients: new Map([["me", { id: 1n, subscriptions: new Set() }]]) };
  for (
    const [command, state, reason] of [["sub.ls", broken, "not thought of"], [
      "client.ls",
      unspeakable,
      "BigInt",
    ]] as const
  ) {
    const { response, log } = await replyFor(command, state);
    assert.deepEqual(response, { server: "S", part: 0, error: "this command failed in server S: its log says more" });
    assert.match(
      log.lines.join(),
      new RegExp(`^ERR Admin command ${command} failed\\. This is a bug, please report it: .*${reason}.*\\n +at `),
    );
  }
});

Deno.test("a repeated command does not report its change as done before that is recorded", async () => {
  const channel = { name: "foo", incarnation: 1, last: 0, subscriptions: new Map() };
  const names = { last_seq: 0, ids: [1], stream: "S", consumer: "C" };
  for (
    const [command, incarnation] of [["channel.rm", 2], ["sub.rm", 1], ["sub.move", 1], ["sub.return", 1]] as const
  ) {
    const state = { channels: new Map([["foo", channel], ["bar", channel]]) };
    const { response } = await replyFor(command, state, { channel: "foo", incarnation, ...names });
    assert.equal(
      response["error"],
      "the outcome is unknown, and the command may take effect: the disk is full",
      command,
    );
    assert.equal((await replyFor(command, state, { channel: "bar", incarnation, ...names })).response["gone"], true);
  }
});

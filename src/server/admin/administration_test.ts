import assert from "node:assert/strict";
import { VirtualClock } from "../../../tests/support/virtual_clock.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import type { Inbound } from "../../ports/message_bus.ts";
import { Administration, type AdministrationDependencies } from "./administration.ts";

const encoder = new TextEncoder();

/** Returns the reply to a command without arguments, from a server whose state is `state`. */
async function replyFor(
  command: string,
  state: object,
): Promise<{ response: Record<string, unknown>; log: RecordingLog }> {
  const log = new RecordingLog();
  const responses: string[] = [];
  const parts = {
    ...{ machine: { state }, log, serverId: "S", maxPayload: () => 1_000_000, journal: {}, clustered: false },
    clock: new VirtualClock(),
    outbound: {
      replyWhenLeased: (act: () => void) => act(),
      leading: true,
    },
  } as unknown as AdministrationDependencies;
  const buffer = encoder.encode("reply");
  const message = { buffer, replyStart: 0, replyEnd: buffer.length, payloadStart: 0, payloadEnd: 0 } as Inbound;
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

/** Every operation of the JetStream API with a valid request, for the tests of permissions and of accounts. */
import assert from "node:assert/strict";
import type { Msg, NatsConnection } from "@nats-io/transport-node";
import type { Json } from "./virtual_jetstream.ts";

export const STREAM = { name: "S", subjects: ["app.s.*"], allow_direct: true };
export const CONSUMER = {
  stream_name: "S",
  config: { durable_name: "c", ack_policy: "explicit", filter_subject: "app.s.1" },
};

/**
 * Each operation with a valid request, and the error of one that a standalone server or this consumer cannot carry out.
 */
export const OPERATIONS: readonly (readonly [subject: string, body?: object, errorCode?: number])[] = [
  ["INFO"],
  ["STREAM.NAMES"],
  ["STREAM.LIST"],
  ["STREAM.CREATE.S", STREAM],
  ["STREAM.UPDATE.S", STREAM],
  ["STREAM.INFO.S"],
  ["STREAM.MSG.GET.S", { seq: 1 }],
  ["DIRECT.GET.S", { seq: 1 }],
  ["DIRECT.GET.S.app.s.1"],
  ["CONSUMER.CREATE.S", { stream_name: "S", config: {} }],
  ["CONSUMER.CREATE.S.c", CONSUMER],
  ["CONSUMER.CREATE.S.c.app.s.1", CONSUMER],
  ["CONSUMER.DURABLE.CREATE.S.c", CONSUMER],
  ["CONSUMER.NAMES.S"],
  ["CONSUMER.LIST.S"],
  ["CONSUMER.INFO.S.c"],
  ["CONSUMER.MSG.NEXT.S.c", { batch: 1 }],
  ["CONSUMER.PAUSE.S.c", {}],
  ["CONSUMER.UNPIN.S.c", { group: "g" }, 10160],
  ["CONSUMER.LEADER.STEPDOWN.S.c", {}, 10010],
  ["STREAM.LEADER.STEPDOWN.S", {}, 10010],
  ["CONSUMER.DELETE.S.c"],
  ["STREAM.MSG.DELETE.S", { seq: 1 }],
  ["STREAM.PURGE.S"],
  ["STREAM.DELETE.S"],
];

/** Returns `done`, the code of an API error, or why there was no result. */
export async function outcomeOf(connection: NatsConnection, subject: string, body?: object): Promise<number | string> {
  try {
    const reply = await connection.request(subject, body === undefined ? "" : JSON.stringify(body), {
      timeout: 60_000,
      noMux: true,
    });
    return reply.headers?.hasError ? `status ${reply.headers.code}` : reply.json<Json>().error?.err_code ?? "done";
  } catch (error) {
    if (/permission/i.test(String(error))) return "denied";
    if (/no responders/i.test(String(error))) return "no responders";
    throw error;
  }
}

/** Creates what {@link OPERATIONS} work on: the stream, its consumer and one message. */
export async function prepareOperations(owner: NatsConnection, message: object = {}): Promise<void> {
  assert.equal(await outcomeOf(owner, "$JS.API.STREAM.CREATE.S", STREAM), "done");
  assert.equal(await outcomeOf(owner, "$JS.API.CONSUMER.CREATE.S.c", CONSUMER), "done");
  assert.equal(await outcomeOf(owner, "app.s.1", message), "done");
}

/**
 * Recognizes the request with which a server looks for other JetStream servers after a route change, its reply and its
 * audit advisory. They stay within the streaming account. Unlike a client's inbox, the probe's has only two tokens.
 */
function probeFilter(): (message: Msg) => boolean {
  const inbox = /^_INBOX\.\w+$/;
  return (message) =>
    inbox.test(message.subject === "$JS.API.INFO" ? message.reply ?? "" : message.subject) ||
    (message.subject === "$JS.EVENT.ADVISORY.API" && message.json<Json>().subject === "$JS.API.INFO");
}

/**
 * Gives another account a stream and a consumer of the same names, and runs `action`. That account must then have received
 * nothing, and have them unchanged.
 */
export async function unnoticedBy(other: NatsConnection, what: string, action: () => Promise<void>): Promise<void> {
  const ask = async (operation: string, body = "") =>
    (await other.request(`$JS.API.${operation}`, body, { timeout: 60_000 })).json<Json>();
  const look = async () => {
    const [{ config, state }, { consumers }] = [await ask("STREAM.INFO.S"), await ask("CONSUMER.LIST.S")];
    const positions = consumers.map(({ config, delivered }: Json) => [config, delivered]);
    return [(await ask("STREAM.NAMES")).streams, config, state, positions, await ask("STREAM.MSG.GET.S", '{"seq":1}')];
  };
  await prepareOperations(other, { of: "the other account" });
  const before = await look();
  const received: string[] = [];
  const isProbe = probeFilter();
  const spy = other.subscribe(">", {
    callback: (_, message) => void (isProbe(message) || received.push(message.subject)),
  });
  await other.flush();
  await action();
  await other.flush();
  spy.unsubscribe();
  assert.deepEqual(received, [], what);
  assert.deepEqual(await look(), before, what);
  await ask("STREAM.DELETE.S");
}

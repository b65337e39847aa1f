import type { ByteText } from "../../../protocol/byte_text.ts";
import assert from "node:assert/strict";
import { withEmbedded } from "../../../../tests/support/embedded_nats.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/raw_nats_client.ts";
import type { EmbeddedNatsOptions } from "../embedded_nats_options.ts";
import { readable, utf8 } from "../../wire/frames.ts";

const encoder = new TextEncoder();

function withHeaders(subject: string, headers: Record<string, string>, text: string): string {
  const block = `NATS/1.0\r\n${Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;
  const size = encoder.encode(block).length;
  return `HPUB ${subject} ${size} ${size + text.length}\r\n${block}${text}\r\n`;
}

/** Returns what a client receives that subscribes to `foo`, `traces` and `no` and then sends `frames`. */
async function repliesTo(options: Partial<EmbeddedNatsOptions>, ...frames: string[]): Promise<string> {
  let response = "";
  await withEmbedded(options, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    const user = { name: "Ä", headers: true, user: "u", pass: "p" };
    const subscriptions = "SUB foo 1\r\nSUB foo group 2\r\nSUB traces 3\r\nSUB no 4\r\n";
    response = readable(await client.ask(utf8(`${quietConnect(user)}${subscriptions}${frames.join("")}`)) as ByteText);
    await client.close();
  });
  return response;
}

const reportsIn = (response: string) => [...response.matchAll(/^\{"server".*\}$/gm)].map(([text]) => JSON.parse(text));

Deno.test("a traced message is delivered and reported, or only reported", async () => {
  const dest = { "Nats-Trace-Dest": "traces" };
  const response = await repliesTo(
    {},
    withHeaders("foo", dest, "one"),
    withHeaders("foo", { ...dest, "Nats-Trace-Only": "true" }, "two"),
    withHeaders("nobody", { ...dest, Other: "ö" }, "three"),
    withHeaders("foo", { "Nats-Trace-Only": "true" }, "four"),
    withHeaders("foo", { Other: "x" }, "five"),
  );
  const count = (text: string) => response.split(`\r\n\r\n${text}\r\n`).length - 1;
  assert.deepEqual(["one", "two", "three", "four", "five"].map(count), [2, 0, 0, 0, 2]);
  const reports = reportsIn(response);
  assert.equal(reports.length, 3);
  for (const { server, events } of reports) {
    assert.match(server.ver, /^2\./);
    const [{ type, kind, name, acc }] = events;
    assert.deepEqual({ type, kind, name, acc }, { type: "in", kind: 0, name: "Ä", acc: "$G" });
  }
  const ends = reports.map(({ events }) =>
    events.slice(1).map(({ type, name, sub, queue }: Record<string, unknown>) => [type, name, sub, queue])
  );
  const both = [["eg", "Ä", "foo", undefined], ["eg", "Ä", "foo", "group"]];
  assert.deepEqual(ends, [both, both, []]);
  assert.deepEqual(reports[2].request.header, { "Nats-Trace-Dest": ["traces"], Other: ["ö"] });
});

Deno.test("a report is sent only to a subject that the publisher may publish to", async () => {
  const order = withHeaders("foo", { "Nats-Trace-Dest": "no" }, "one");
  const permissions = { publish: { allow: ["foo"] } };
  const users = [{ user: "u", password: "p", permissions }];
  const refused = await repliesTo({ authorization: { users } }, order);
  assert.match(refused, /-ERR 'Permissions Violation for Publish to "no"'/);
  assert.doesNotMatch(refused, /one/);
});

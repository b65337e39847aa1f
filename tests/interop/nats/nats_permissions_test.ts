/** Random permissions: the embedded server allows and refuses what the real one does. */
import type { ByteText } from "../../../src/protocol/bytes/byte_text.ts";
import { utf8 } from "../../../src/nats/wire/frames.ts";
import assert from "node:assert/strict";
import fc from "fast-check";
import { matches } from "../../../src/protocol/subjects/subjects.ts";
import { optionsFrom } from "../../support/nats/configured_nats.ts";
import { natsServerPath, startNatsServer } from "../../support/processes/nats_server.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { startEmbedded } from "../../support/nats/embedded_nats.ts";
import type { PermissionRules } from "../../../src/nats/embedded/mod.ts";

const token = fc.constantFrom("a", "ü", "*");
const pattern = fc.tuple(fc.array(token, { minLength: 1, maxLength: 3 }), fc.boolean())
  .map(([tokens, rest]) => (rest ? [...tokens, ">"] : tokens).join("."));
const plainList = fc.array(pattern, { maxLength: 3 });
/** Entries with a queue. Each subject has one group, and its own entry, if any, is in the same list. */
const queueList = fc.array(fc.tuple(pattern, fc.constantFrom("", "", " q", " g.*")).map((parts) => parts.join("")), {
  maxLength: 3,
});
/** Subjects are denied whole or to a group, not both (see tests/interop/go_server_differences.md). */
const denyList = fc.oneof(plainList, fc.array(pattern.map((one) => `${one} q`), { maxLength: 3 }));
const responses = fc.record({ max: fc.constantFrom(1, 2, 3), expires: fc.constant("1m") });
const publish = fc.record({ allow: plainList, deny: plainList }, { requiredKeys: [] });
const rules = fc.oneof(
  fc.record({ publish, subscribe: fc.record({ allow: queueList, deny: denyList }, { requiredKeys: [] }) }, {
    requiredKeys: [],
  }),
  // A message that nats-server delivers despite a deny rule would grant a reply permission, so nothing is denied here.
  fc.record({ publish, subscribe: fc.record({ allow: queueList }), allow_responses: responses }, {
    requiredKeys: ["allow_responses"],
  }),
);
type Rules = Omit<PermissionRules, "responses"> & { allow_responses?: { max: number; expires: string } };

/**
 * No subscription ends in `>`, for which nats-server allows more than its lists say (see
 * tests/interop/go_server_differences.md).
 */
const literalOrStar = fc.array(token, { minLength: 1, maxLength: 3 }).map((tokens) => tokens.join("."));
const command = fc.oneof(
  pattern.map((to) => `PUB ${to} 1\r\nx\r\n`),
  fc.tuple(literalOrStar, fc.constantFrom("", " q", " g.a", " other"), fc.nat(9)).map(([to, queue, sid]) =>
    // The sid shows which messages are for the group that deny lists name.
    `SUB ${to}${queue} ${queue === " q" ? "q" : ""}${sid}\r\n`
  ),
);

function configOf(users: readonly Rules[]): string {
  const list = users.map((permissions, i) => JSON.stringify({ user: `u${i}`, password: "p", permissions }));
  return `authorization { users = [\n{ user: root, password: p }\n${list.join("\n")}\n] }\n`;
}

/** Every subject of up to three tokens. */
const everything = ["a", "ü"].flatMap((
  one,
) => [one, ...["a", "ü"].flatMap((two) => [`${one}.${two}`, `${one}.${two}.a`])]);

/** Returns the responses to a user's commands, and then the messages that it gets from an unrestricted publisher. */
async function respond(port: number, user: number, commands: readonly string[]): Promise<string> {
  const client = await RawNatsClient.connect(port);
  const root = await RawNatsClient.connect(port);
  await root.ask(quietConnect({ user: "root", pass: "p" }));
  await client.ask(quietConnect({ user: `u${user}`, pass: "p" }));
  let text = await client.ask(utf8(commands.join("")));
  await root.ask(utf8(everything.map((to, i) => `PUB ${to} reply.${i} 1\r\nx\r\n`).join("")));
  text += await client.ask("");
  for (let times = 0; times < 4; times++) {
    text += await client.ask(everything.map((_, i) => `PUB reply.${i} 1\r\nx\r\n`).join(""));
  }
  await client.close();
  await root.close();
  return text;
}

/** Which member of a group gets a message is arbitrary. */
function comparable(text: string): string {
  return text.replace(/MSG (\S+) \S+ (reply\.\d+ )?1/g, "MSG $1 any 1").split(/(?=MSG |-ERR )/).sort().join("");
}

/** nats-server delivers a denied message if the subscription overlaps the deny entry without containing it. */
function withoutDenied(text: string, { subscribe }: Rules): string {
  const denied = (frame: string) => {
    const [, to, sid = ""] = /^MSG (\S+) (\S+)/.exec(frame) ?? [];
    const entries = (subscribe?.deny ?? []).map((entry) => sid.startsWith("q") ? entry.replace(/ q$/, "") : entry);
    return to !== undefined && entries.some((entry) => matches(utf8(entry), to as ByteText));
  };
  return text.split(/(?=MSG |-ERR )/).filter((frame) => !denied(frame)).join("");
}

Deno.test({
  name: "random permissions allow and refuse the same at the embedded server and at the real one",
  ignore: natsServerPath === undefined,
  fn: async () => {
    const users = fc.sample(rules, { numRuns: 300, seed: 11 });
    const talks = fc.sample(fc.array(command, { minLength: 1, maxLength: 25 }), { numRuns: 300, seed: 12 });
    const real = await startNatsServer({ config: configOf(users) });
    const ours = await startEmbedded({ ...optionsFrom(configOf(users)), host: "127.0.0.1", port: 0 });
    try {
      let refused = 0;
      let delivered = 0;
      for (const [i, talk] of talks.entries()) {
        const [expected, actual] = [await respond(real.port, i, talk), await respond(ours.address.port, i, talk)];
        const what = JSON.stringify({ permissions: users[i], talk });
        assert.equal(comparable(actual), comparable(withoutDenied(expected, users[i]!)), what);
        refused += actual.split("-ERR").length - 1;
        delivered += actual.split("MSG").length - 1;
      }
      assert.ok(refused > 300 && delivered > 300, `${refused} refusals and ${delivered} messages are no test`);
    } finally {
      await ours.close();
      await real.stop();
    }
  },
});

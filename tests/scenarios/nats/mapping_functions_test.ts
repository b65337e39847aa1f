/** The functions of subject mappings in configuration files. The expected subjects are those of nats-server 2.15. */
import assert from "node:assert/strict";
import { optionsFrom, withConfigured } from "../../support/nats/configured_nats.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { natsHash } from "../../../src/protocol/accounts/account_hashes.ts";
import { byteTextOf } from "../../../src/protocol/bytes/byte_text.ts";
import { refusalOfMapping, SubjectMappings } from "../../../src/protocol/subjects/subject_mappings.ts";

const MAPPINGS = [
  ["drop.*.*", "kept.{{wildcard(2)}}", "drop.a.b", "kept.b"],
  ["none.*", "nothing", "none.a", "nothing"],
  ["whole.>", "{{partition(1000)}}.>", "whole.a.b", "33.a.b"],
  ["whole", "{{ partition(1000) }}.whole", "whole", "12.whole"],
  ["zero.*", "{{partition(0,1)}}.{{partition(0)}}.{{random(0)}}.{{random(1)}}", "zero.a", "0.0.0.0"],
  ["ends.*", "{{left(1,2)}}.{{right(1,2)}}", "ends.abcde", "ab.de"],
  ["hash", "{{account-hash()}}", "hash", "szMpdrwD"],
];

async function arrivals(client: RawNatsClient, subject: string, count = 1): Promise<string[]> {
  const response = await client.ask(`PUB ${subject} 0\r\n\r\n`.repeat(count));
  return [...response.matchAll(/^MSG (\S+) /gm)].map((match) => match[1]!);
}

const mappingTo = (subject: string) => ({ subject: "a.*", destinations: [{ subject, weight: 100, cluster: "" }] });

Deno.test("a mapping may drop wildcards and use every function", async () => {
  const lines = MAPPINGS.map(([source, destination]) => `"${source}": "${destination}"`);
  await withConfigured(`mappings { ${lines.join("\n")}\n dice: "dice.{{random(3)}}" }`, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(`${quietConnect()}SUB > 1\r\n`);
    for (const [, , subject, mapped] of MAPPINGS) assert.deepEqual(await arrivals(client, subject!), [mapped]);
    assert.deepEqual(new Set(await arrivals(client, "dice", 200)), new Set(["dice.0", "dice.1", "dice.2"]));
    await client.close();
  });
});

Deno.test("the possible destinations include every random number", () => {
  const mappings = new SubjectMappings([mappingTo("{{random(2)}}.$1.{{random(2)}}")], () => 0);
  assert.deepEqual(mappings.destinationsOf(byteTextOf("a.x"), ""), ["0.x.0", "1.x.0", "0.x.1", "1.x.1"]);
});

Deno.test("an invalid call is refused with its reason", () => {
  const faultOf = (destination: string) => refusalOfMapping(mappingTo(destination)) ?? "";
  assert.match(faultOf("{{random()}}"), /not enough arguments/);
  assert.match(faultOf("{{random(1,2)}}"), /random takes one argument/);
  assert.match(faultOf("{{random(2147483648)}}"), /argument is invalid/);
  assert.match(faultOf("{{partition(2147483648)}}"), /argument is invalid/);
  assert.match(faultOf("{{account-hash-import()}}"), /not available here/);
});

Deno.test("exports and imports resolve the hashes of both accounts", () => {
  const { accounts = [] } = optionsFrom(`accounts {
    A { exports: [{ stream: "news.{{account-hash()}}" }] }
    B { imports: [{ stream: { account: A, subject: "news.{{account-hash-import()}}" }, to: "{{account-hash()}}" }] }
  }`);
  assert.equal(accounts[0]?.exports?.[0]?.subject, `news.${natsHash("A")}`);
  const { subject, to } = accounts[1]!.imports![0]!;
  assert.deepEqual([subject, to], [`news.${natsHash("A")}`, natsHash("B")]);
});

Deno.test("a leaf node's deny list with a hash that is not known is refused", () => {
  const remote = (call: string) =>
    `leafnodes { remotes: [{ url: "nats://hub:7422", deny_exports: "a.{{${call}()}}" }] }`;
  assert.ok(optionsFrom(remote("account-hash")));
  assert.throws(() => optionsFrom(remote("account-hash-leaf-remote")), /the file is refused/);
});

/** Text that a client controls never adds an argument or a line to what is sent to other servers. */
import assert from "node:assert/strict";
import { withEmbedded } from "../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafPort } from "../../../tests/support/nats/leaves.ts";
import { bytesOf, quietConnect, RawNatsClient } from "../../../tests/support/nats/raw_nats_client.ts";
import { refusalOfMapping } from "../../protocol/subjects/subject_mappings.ts";
import { utf8 } from "../wire/frames.ts";
import type { EmbeddedNatsOptions, NatsServer } from "./mod.ts";

/** Runs `test` with a client and with a leaf connection that has subscribed to everything. */
async function withLeaf(
  options: Partial<EmbeddedNatsOptions>,
  test: (client: RawNatsClient, leaf: RawNatsClient, server: NatsServer) => Promise<void>,
): Promise<void> {
  await withEmbedded({ ...hubOptions(), ...options }, async (server) => {
    const [client, leaf] = await Promise.all(
      [server.address.port, leafPort(server)].map((port) => RawNatsClient.connect(port)),
    );
    await client!.ask(quietConnect({ headers: true }));
    await leaf!.ask('CONNECT {"name":"edge","headers":true}\r\nLS+ >\r\n');
    await test(client!, leaf!, server);
    await Promise.all([client!.close(), leaf!.close()]);
  });
}

function denying(subject: string): Partial<EmbeddedNatsOptions> {
  const permissions = { publish: { deny: [subject] }, subscribe: { deny: [subject] } };
  return { authorization: { users: [{ user: "u", password: "p", permissions }], noAuthUser: "u" } };
}

Deno.test("a lone CR separates arguments, so it cannot hide a denied subject", async () => {
  await withLeaf(denying("secret"), async (client, leaf) => {
    assert.match(await client.ask("PUB secret\rx 0\r\n\r\n"), /Violation for Publish to "secret"/);
    await client.ask("PUB a\rb 0\r\n\r\nSUB c\rq 1\r\n");
    assert.equal(await leaf.ask(""), "LMSG a b 0\r\n\r\nLS+ c q 1\r\n");
  });
});

Deno.test("a deny list applies to subjects outside ASCII", async () => {
  await withLeaf(denying("lön.>"), async (client, leaf) => {
    const errors = await client.ask(utf8("PUB lön.a 0\r\n\r\nSUB lön.a 1\r\n"));
    assert.equal(errors.match(/Permissions Violation/g)?.length, 2);
    assert.equal(await leaf.ask(""), "");
  });
});

Deno.test("no trace report is sent to a destination with whitespace", async () => {
  await withLeaf({}, async (client, leaf) => {
    const headers = "NATS/1.0\r\nNats-Trace-Dest: d 0\n\nLMSG x\r\nNats-Trace-Only: true\r\n\r\n";
    await client.ask(`HPUB a ${headers.length} ${headers.length}\r\n${headers}\r\n`);
    assert.equal(await leaf.ask(""), "");
  });
});

Deno.test("the in-process bus refuses whitespace in every subject that it is given", async () => {
  await withLeaf({}, async (_client, leaf, server) => {
    const bus = server.openBus("test");
    const [ok, none] = [bytesOf("ok"), new Uint8Array(0)];
    for (const text of ["a b", "a\tb", "a\r", "a\r\nLS+ b"]) {
      const bad = bytesOf(text);
      bus.subscribe(text, () => assert.fail("nothing has this subject"));
      assert.equal(bus.publish(bad, none), false);
      assert.equal(bus.publishRequest(ok, bad, none), false);
      for (const [to, subject, reply] of [[bad, ok, ok], [ok, bad, ok], [ok, ok, bad]] as const) {
        assert.equal(bus.publishAs!(to, subject, reply, none, 0, 0, 0), false);
      }
    }
    assert.equal(await leaf.ask(""), "");
  });
});

Deno.test("a mapping destination may contain spaces only inside a function", () => {
  const fault = (subject: string, to: string) =>
    refusalOfMapping({ subject, destinations: [{ subject: to, weight: 100, cluster: "" }] });
  assert.equal(fault("a.*", "b.{{ wildcard(1) }}"), undefined);
  for (const [subject, to] of [["a", "b c"], ["a.*", "b\r\nc.$1"], ["a", "{{ wildcard(1) }}"]] as const) {
    assert.match(fault(subject, to)!, /cannot contain whitespace/);
  }
});

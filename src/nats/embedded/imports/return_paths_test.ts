import assert from "node:assert/strict";
import { optionsFrom } from "../../../../tests/support/nats/configured_nats.ts";
import { withStillTime } from "../../../../tests/support/nats/embedded_nats.ts";
import { hubOptions, leafPort } from "../../../../tests/support/nats/leaves.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import type { StillClock } from "../../../../tests/support/virtual/still_clock.ts";

const NEXT = "$JS.edge.API.CONSUMER.MSG.NEXT.S.C";
const ACK = "$JS.ACK.S.C.1.1.1.1.0";

interface Scene {
  readonly client: RawNatsClient;
  readonly clock: StillClock;
  /** The consumer's server. */
  readonly leaf: RawNatsClient;
  /** Returns the changes of interest in reply subjects that the consumer's server has received since the last call. */
  changes(): Promise<string>;
}

async function withImport(response: string, test: (scene: Scene) => Promise<void>): Promise<void> {
  const options = optionsFrom(`accounts {
    JS: {
      users: [{ user: js, password: p }]
      exports: [{ service: "$JS.>", response: ${response}, response_threshold: "200ms" }]
    }
    A: { users: [{ user: a, password: p }], imports: [{ service: { account: JS, subject: "$JS.>" } }] }
  }`);
  const hub = { ...options, ...hubOptions({ authorization: options.authorization ?? {} }), host: "127.0.0.1", port: 0 };
  await withStillTime(hub, async (server, clock) => {
    const leaf = await RawNatsClient.connect(leafPort(server));
    await leaf.ask(`CONNECT {"user":"js","pass":"p","name":"edge"}\r\nLS+ ${NEXT}\r\nLS+ ${ACK}\r\n`);
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(`${quietConnect({ user: "a", pass: "p" })}SUB inbox.* 1\r\n`);
    const changes = async () => [...(await leaf.ask("")).matchAll(/^LS(.) _R_/gm)].map(([, sign]) => sign).join("");
    await test({ client, clock, leaf, changes });
  });
}

for (const [subject, data] of [[NEXT, "1000"], [ACK, "+NXT"]]) {
  Deno.test(`another server sees the interest in imported pulls on ${subject} follow their client's`, () =>
    withImport("stream", async ({ client, clock, changes }) => {
      await client.ask(`PUB ${subject} inbox.1 4\r\n${data}\r\nPUB ${subject} inbox.2 4\r\n${data}\r\n`);
      assert.equal(await changes(), "+");
      await client.ask("UNSUB 1\r\n");
      assert.equal(await changes(), "-");
      await client.ask("SUB inbox.* 2\r\n");
      assert.equal(await changes(), "+");
      await clock.advance(200);
      assert.equal(await changes(), "-");
    }));
}

Deno.test("an imported pull has no interest until its inbox has a subscriber", () =>
  withImport("stream", async ({ client, changes }) => {
    await client.ask(`PUB ${NEXT} late 1\r\n5\r\n`);
    assert.equal(await changes(), "");
    await client.ask("SUB late 2\r\n");
    assert.equal(await changes(), "+");
  }));

Deno.test("the interest in a pull through a singleton export ends with its reply", () =>
  withImport("singleton", async ({ client, leaf }) => {
    await client.ask(`PUB ${NEXT} inbox.1 1\r\n5\r\n`);
    const reply = /^LMSG \S+ (\S+)/m.exec(await leaf.ask(""))?.[1];
    assert.match(await leaf.ask(`LMSG ${reply} 1\r\nx\r\n`), /^LS- _R_/m);
    assert.match(await client.ask(""), /^MSG inbox\.1 /m);
  }));

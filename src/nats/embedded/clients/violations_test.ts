import assert from "node:assert/strict";
import { withEmbedded } from "../../../../tests/support/nats/embedded_nats.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";

const only = { allow: ["ok"] };
const authorization = { users: [{ user: "app", password: "app", permissions: { publish: only, subscribe: only } }] };

Deno.test("the log names the user of a permission violation", async () => {
  const log = new RecordingLog();
  await withEmbedded({ authorization }, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    const publish = ["no", "ok _R_.x"].map((subjects) => `PUB ${subjects} 1\r\nx\r\n`).join("");
    await client.ask(`${quietConnect({ user: "app", pass: "app" })}${publish}SUB no 1\r\nSUB no group 2\r\n`);
    await client.close();
  }, { log });
  assert.deepEqual(log.lines.map((line) => line.replace(/127\.0\.0\.1:\d+ - cid:\d+ - /, "")), [
    'ERR Publish Violation - User "app", Subject "no"',
    'ERR Publish Violation - User "app", Reply "_R_.x"',
    'ERR Subscription Violation - User "app", Subject "no", SID 1',
    'ERR Subscription Violation - User "app", Subject "no", Queue: "group", SID 2',
  ]);
});

Deno.test("a client cannot flood the log with permission violations", async () => {
  const log = new RecordingLog();
  await withEmbedded({ authorization }, async (server) => {
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect({ user: "app", pass: "app" }) + "PUB no 1\r\nx\r\n".repeat(20_000));
    await client.close();
  }, { log });
  assert.ok(log.lines.length < 2_000, `${log.lines.length} lines`);
  const told = log.lines.map((line) =>
    Number(/^ERR (\d+) more refusals of clients within a second$/.exec(line)?.[1] ?? 1)
  );
  assert.equal(told.reduce((sum, count) => sum + count), 20_000);
});

Deno.test("a client that begins with TLS on a plain port is closed without an error in the log", async () => {
  const log = new RecordingLog();
  await withEmbedded({}, async (server) => {
    const connection = await Deno.connect({ hostname: "127.0.0.1", port: server.address.port });
    await connection.write(Uint8Array.of(0x16, 0x03, 0x01, 0, 0, 0x0d, 0x0a));
    await connection.readable.pipeTo(new WritableStream());
  }, { log });
  assert.match(log.lines.join("\n"), /^INF .* The client began with TLS, which this port does not use$/);
});

/** The client port of the embedded NATS server, probe by probe. */
import assert from "node:assert/strict";
import { probes } from "./nats_probes.ts";
import { runProbe } from "../../support/nats/probing.ts";
import { withEmbedded } from "../../support/nats/embedded_nats.ts";
import { RecordingLog } from "../../support/recording_log.ts";

for (const probe of probes) {
  Deno.test(`client port ${probe.name}`, async () => {
    await withEmbedded({}, (server) => runProbe(server.address.port, probe));
  });
}

Deno.test("client port: each connection that the server closes has one log line with the reason", async () => {
  const log = new RecordingLog();
  await withEmbedded({}, async (server) => {
    for (const probe of probes.filter(({ closes }) => closes)) {
      const before = log.lines.length;
      await runProbe(server.address.port, probe);
      const told = log.lines.slice(before);
      assert.equal(told.length, 1, `${probe.name}: ${told.join("\n")}`);
      assert.match(told[0]!, /^ERR 127\.0\.0\.1:\d+ - cid:\d+ - .{8}/, probe.name);
    }
  }, { log });
  for (
    const text of [
      /processPub Parse Error: "/,
      /processPub Bad or Missing Size: "/,
      /processHeaderPub Header Size larger then TotalSize: "/,
      /message headers not supported$/,
      /parser ERROR: proto='"/,
      /maximum payload exceeded: \d+ vs 1048576$/,
      /maximum control line exceeded: max_control_line 4096 \(snip: "/,
      /Client Error '/,
      /invalid JSON in CONNECT$/,
    ]
  ) assert.ok(log.count(text) > 0, `${text} in\n${log.lines.join("\n")}`);
});

Deno.test("client port: a probe has the same outcome with one byte in each packet", async () => {
  await withEmbedded({}, async (server) => {
    for (const probe of probes) {
      if (probe.send.length < 200) await runProbe(server.address.port, probe, true);
    }
  });
});

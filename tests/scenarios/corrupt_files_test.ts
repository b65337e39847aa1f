/** Flipped bits and lost files: what a standalone server still delivers, and how it reports the rest. */
import assert from "node:assert/strict";
import { spoil } from "../support/store/corruption.ts";
import { eventually } from "../support/deadline.ts";
import { freePorts } from "../support/ports.ts";
import { order } from "../support/admin_client.ts";
import { scenario } from "../support/scenario.ts";

scenario(
  "one corrupt message: subscribers get all others, log, page and metrics name it, a backup has the rest",
  async (fixture) => {
    const file = ["-store", "file", "-dir", "data"];
    const first = await fixture.server(file);
    const writer = await fixture.client(first.url, "writer");
    const durable = await writer.subscribe("foo", { durable: "d", maxInFlight: 1 });
    await writer.publishMany("foo", 3);
    await durable.take(3);
    await writer.close();
    const away = await fixture.client(first.url, "another");
    for (let i = 4; i <= 9; i++) await away.publish("foo", `message ${i}`);
    await first.server.terminate("SIGTERM");
    spoil(`${fixture.folder}/data/foo/msgs.1.dat`, "message 5");

    const [monitorPort] = freePorts(1) as [number];
    const { server, url } = await fixture.server([...file, "-m", `${monitorPort}`]);
    const client = await fixture.client(url, "writer");
    const all = await (await client.subscribe("foo", { start: "first" })).take(8);
    assert.deepEqual(all.map(({ sequence }) => sequence), [1, 2, 3, 4, 6, 7, 8, 9]);
    const resumed = await (await client.subscribe("foo", { durable: "d", maxInFlight: 1 })).take(5);
    assert.deepEqual(resumed.map(({ sequence }) => sequence), [4, 6, 7, 8, 9]);
    const member = await (await client.subscribe("foo", { queue: "q", start: { sequence: 5 }, maxInFlight: 1 })).take(
      4,
    );
    assert.deepEqual(member.map(({ sequence }) => sequence), [6, 7, 8, 9]);

    const named =
      /channel "foo": message 5 cannot be read: corrupted data, .* \(file "data\/foo\/msgs\.1\.dat", offset \d+\)/;
    const lines = await eventually(() => {
      const found = server.lines.filter((line) => named.test(line));
      return found.length > 0 ? found : undefined;
    }, "a line about it");
    assert.equal(lines.length, 1);
    const get = async (path: string) => await (await fetch(`http://127.0.0.1:${monitorPort}${path}`)).text();
    const { losses } = JSON.parse(await get("/streaming/storez"));
    assert.equal(losses.length, 1);
    assert.match(losses[0], named);
    const { health } = JSON.parse(await get("/streaming/statusz"));
    assert.equal(health.level, "warning");
    assert.match(health.text, named);
    assert.match(await get("/metrics"), /^nss_server_losses\{.*\} 1$/m);

    const backup = `${fixture.folder}/backup`;
    const made = await order(["backup", backup, "-nats_server", url]);
    assert.deepEqual([made.code, /copied: 1 channels, 8 messages/.test(made.output)], [3, true], made.errors);
    assert.match(made.errors, /channel foo: message 5 is lost/);
    const restored = await order(["restore", backup, "--as", "copy", "-nats_server", url]);
    assert.equal(restored.code, 0, restored.errors);
    const copy = await (await client.subscribe("copy", { start: "first" })).take(9);
    assert.deepEqual(copy.map(({ text }) => text).slice(3), [
      "message 4",
      "",
      ...[6, 7, 8, 9].map((i) => `message ${i}`),
    ]);
  },
);

scenario(
  "files that are gone after an ordinary stop: the start names them, and the channel goes on with its numbers",
  async (fixture) => {
    const file = ["-store", "file", "-dir", "data", "-file_slice_max_msgs", "5"];
    const first = await fixture.server(file);
    const client = await fixture.client(first.url, "me");
    await client.publishMany("foo", 12);
    await client.publishMany("bar", 2);
    await client.close();
    await first.server.terminate("SIGTERM");
    Deno.removeSync(`${fixture.folder}/data/foo/msgs.3.dat`);
    Deno.removeSync(`${fixture.folder}/data/bar/subs.dat`);

    const [monitorPort] = freePorts(1) as [number];
    const { server, url } = await fixture.server([...file, "-m", `${monitorPort}`]);
    const again = await fixture.client(url, "me");
    await again.publish("foo", "13");
    const messages = await (await again.subscribe("foo", { start: "first" })).take(11);
    assert.deepEqual(messages.map(({ sequence }) => sequence), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 13]);
    const log = server.lines.join("\n");
    assert.match(
      log,
      /ERR.* channel "foo": messages 11 to 12 are missing: there is no file "data\/foo\/msgs\.3\.dat" any more\. Put it back/,
    );
    const { losses } = await (await fetch(`http://127.0.0.1:${monitorPort}/streaming/storez`)).json();
    assert.equal(losses.length, 1, "there were no subscriptions on the other channel");
    await server.terminate("SIGTERM");
    const accepting = await fixture.server([...file, "-file_truncate_bad_eof"]);
    await accepting.server.terminate("SIGTERM");
    const last = await fixture.server(file);
    assert.ok(!last.server.lines.some((line) => line.includes("missing")));
  },
);

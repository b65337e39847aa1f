/** A start on a nats-server's `store_dir`, compared through a client with what that nats-server served. */
import assert from "node:assert/strict";
import { jetstream } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { headers } from "@nats-io/transport-node";
import { eventually } from "../../support/deadline.ts";
import { api, dumpStreams } from "../../support/jetstream/jetstream_dump.ts";
import { assertServes, contentsOf, OldDirectory } from "../../support/jetstream/nats_import.ts";
import { STORE_KEY } from "../../support/jetstream/nats_server_stores.ts";
import { scenario } from "../../support/scenario.ts";

const ENCRYPTED = `jetstream { key: "${STORE_KEY}" }`;

for (const name of ["2.9", "2.10", "2.14", "2.15", "2.9-killed", "2.14-killed", "2.9-aes", "2.15-chacha"]) {
  scenario(`store ${name} is served as nats-server served it, and is only read`, async (fixture) => {
    const old = new OldDirectory(fixture, name);
    const before = contentsOf(old.root);
    const { connect } = await old.start([], /aes|chacha/.test(name) ? ENCRYPTED : "");
    await assertServes(await connect(), old.store);
    assert.deepEqual(contentsOf(old.root), before);
  });
}

scenario("mirrors, sources, counters and every kind of consumer go on where they were", async (fixture) => {
  const old = new OldDirectory(fixture, "2.15-features");
  const nc = await (await old.start()).connect();
  await assertServes(nc, old.store);
  const increment = headers();
  increment.set("Nats-Incr", "+1");
  assert.equal(
    (await nc.request("count.a", "", { headers: increment, timeout: 20_000 })).json<{ val: string }>().val,
    "8",
  );
  assert.equal((await api(nc, "CONSUMER.INFO.IDLE.paused")).paused, true);
  await jetstream(nc).publish("origin.1", "next");
  const { ALL, MIRROR } = old.store.accounts.$G!.streams;
  for (const [name, { state }] of [["ALL", ALL!], ["MIRROR", MIRROR!]] as const) {
    const copied = async () => (await api(nc, `STREAM.MSG.GET.${name}`, { last_by_subj: "stored.1" })).message;
    const { seq } = await eventually(
      () => copied().then((last) => atob(last.data) === "next" ? last : undefined),
      name,
    );
    assert.equal(seq, state.last_seq + 1);
  }
});

scenario("each account gets its own streams", async (fixture) => {
  const old = new OldDirectory(fixture, "2.14-accounts");
  const account = (name: string) => `${name} { jetstream: enabled, users: [{ user: ${name}, password: x }] }`;
  const { connect } = await old.start([], `${ENCRYPTED}\naccounts { ${account("SHOP")}, ${account("BANK")} }`);
  for (const user of ["SHOP", "BANK"]) await assertServes(await connect({ user, pass: "x" }), old.store, user);
});

scenario("imported streams go on, survive a restart, and are imported once", async (fixture) => {
  const old = new OldDirectory(fixture, "2.14");
  await (await old.start()).server.stop();
  const second = await old.start();
  const nc = await second.connect();
  await assertServes(nc, old.store);
  const { duplicate, seq } = await jetstream(nc).publish("orders.eu", "again", { msgID: "id-60" });
  assert.deepEqual([duplicate, seq], [true, 60]);
  assert.equal((await jetstream(nc).publish("orders.eu", "next")).seq, 73);
  assert.equal((await jetstream(nc).publish("purged.a", "next")).seq, 8);
  const bucket = await new Kvm(nc).open("config");
  assert.equal(await bucket.update("key0", "newer", (await bucket.get("key0"))!.revision), 18);
  assert.deepEqual(await (await new Objm(nc).open("files")).getBlob("report"), new Uint8Array(5_000).fill(7));
  await api(nc, "STREAM.DELETE.JOBS");
  await second.server.stop();
  const third = await old.start(["-js_import", "on"]);
  assert.ok(!(await api(await third.connect(), "STREAM.NAMES")).streams.includes("JOBS"));
  assert.doesNotMatch(third.log.lines.join("\n"), /import/);
  await third.server.stop();
  old.change("JOBS/msgs/1.blk", (bytes) => new Uint8Array([...bytes, 0]));
  assert.match((await old.start()).log.lines.join("\n"), /has changed since it was imported/);
});

scenario("an import that fails at any disk write resumes, and ends with the same streams", async (fixture) => {
  const old = new OldDirectory(fixture, "2.10");
  let failures = 0;
  for (let writes = 3;; writes += 7) {
    const started = await old.start([], "", { writesBeforeCrash: writes }).catch((error) => {
      assert.match(error.message, /crashed/);
      failures++;
    });
    if (started !== undefined) {
      await started.server.stop().catch(() => {});
      break;
    }
  }
  assert.ok(failures > 2, `only ${failures} starts were interrupted`);
  await assertServes(await (await old.start()).connect(), old.store);
});

scenario("a missing key stops the start, even that of a partial import", async (fixture) => {
  const old = new OldDirectory(fixture, "2.15-chacha");
  const missing = /stream "ORDERS" cannot be read: .*no key is configured\. Set nats-server's "key"/;
  await assert.rejects(old.start(["-js_import", "partial"]), missing);
  await assert.rejects(old.start([], 'jetstream { key: "wrong" }'), /encrypted with another key/);
  await assertServes(await (await old.start([], ENCRYPTED)).connect(), old.store);
});

scenario("prev_key opens the old directory, and key alone the new store", async (fixture) => {
  const old = new OldDirectory(fixture, "2.15-chacha");
  await assert.rejects(old.start([], "jetstream { key: new, prev_key: wrong }"), /encrypted with another key/);
  await (await old.start([], `jetstream { key: new, prev_key: "${STORE_KEY}" }`)).server.stop();
  await assertServes(await (await old.start([], "jetstream { key: new }")).connect(), old.store);
});

scenario("corruption and unsupported settings are all named, and only the operator accepts them", async (fixture) => {
  const old = new OldDirectory(fixture, "2.9");
  old.change("EVENTS/msgs/1.blk", (bytes) => bytes.with(-10, 0));
  old.change("JOBS/obs/worker/o.dat", (bytes) => bytes.subarray(0, 8));
  old.reconfigure("SENSORS", { future_option: true });
  old.reconfigure("NEWS/idle", { future_option: true });
  await assert.rejects(old.start(), ({ message }: Error) => {
    assert.match(
      message,
      /"EVENTS" is corrupt: .*msgs\/1.blk: the 46 bytes at offset 368, after message 8, are corrupt/,
    );
    assert.match(message, /"JOBS" is corrupt: .*obs\/worker\/o.dat/);
    assert.match(message, /"NEWS": consumer "idle": .*future_option/);
    assert.match(message, /"SENSORS": .*future_option.*-js_import_skip SENSORS/);
    return true;
  });
  await assert.rejects(old.start(["-js_import", "partial"]), /unchanged: stream "SENSORS"/);
  const { connect, log } = await old.start(["-js_import", "partial", "-js_import_skip", "SENSORS"]);
  const { EVENTS, JOBS, SENSORS, ORDERS } = await dumpStreams(await connect());
  const { streams } = old.store.accounts.$G!;
  assert.deepEqual([EVENTS!.messages, EVENTS!.state.last_seq], [streams.EVENTS!.messages.slice(0, -1), 9]);
  assert.deepEqual([JOBS!.messages, JOBS!.consumers, SENSORS], [streams.JOBS!.messages, {}, undefined]);
  assert.deepEqual(ORDERS!.messages, streams.ORDERS!.messages);
  assert.equal(log.lines.filter((line) => /goes on without that|is left out/.test(line)).length, 4);
});

scenario("a store that has been in use is not imported into unasked, nor merged with", async (fixture) => {
  const old = new OldDirectory(fixture, "2.14");
  const first = await old.start(["-js_import", "off"]);
  await api(await first.connect(), "STREAM.CREATE.JOBS", { name: "JOBS", subjects: ["mine"] });
  await first.server.stop();
  const second = await old.start();
  assert.match(second.log.lines.join("\n"), /holds 10 streams of a nats-server .*-js_import on/);
  assert.deepEqual((await api(await second.connect(), "STREAM.NAMES")).streams, ["JOBS"]);
  await second.server.stop();
  await assert.rejects(old.start(["-js_import", "on"]), /stream "JOBS" exists here already/);
  // The refused request has changed nothing, so the usual command line still starts.
  await (await old.start()).server.stop();
  const nc = await (await old.start(["-js_import", "on", "-js_import_skip", "$G/JOBS"])).connect();
  assert.equal((await api(nc, "STREAM.NAMES")).streams.length, 10);
  assert.deepEqual((await api(nc, "STREAM.INFO.JOBS")).config.subjects, ["mine"]);
});

scenario("the streams must fit max_file_store before any is loaded", async (fixture) => {
  const old = new OldDirectory(fixture, "2.14");
  await assert.rejects(old.start([], "jetstream { max_file_store: 10KB }"), /max_file_store is 10.00 KB/);
});

scenario(
  "a Go server's channel and a stream on its subject stop the start, with both stores unchanged",
  async (fixture) => {
    const old = new OldDirectory(fixture, "2.9");
    const stan = old.goStore(["events", "orders.new", "other"]);
    const before = contentsOf(stan);
    const args = ["-store", "file", "-dir", stan, "-cid", "tiny"];
    await assert.rejects(old.start(args), ({ message }: Error) => {
      assert.match(message, /"EVENTS" takes the subject of the STAN channel "events".*-js_import_skip EVENTS/);
      assert.match(message, /"ORDERS" takes the subject of the STAN channel "orders.new"/);
      return true;
    });
    assert.deepEqual(contentsOf(stan), before);
    const inspection = await old.inspect("--store_dir", old.directory, stan);
    assert.deepEqual([inspection.code, inspection.text.match(/^problem: .*STAN channel/gm)?.length], [1, 2]);
    const { server, connect } = await old.start([...args, "-js_import_skip", "EVENTS,ORDERS"]);
    assert.equal((await api(await connect(), "STREAM.NAMES")).streams.length, 8);
    const { channels } = JSON.parse((await server.page("/streaming/channelsz", new URLSearchParams("subs=1")))!.body);
    const counts = new Map(channels.map(({ name, msgs }: { name: string; msgs: number }) => [name, msgs]));
    assert.deepEqual(["events", "orders.new", "other"].map((name) => counts.get(name)), [2, 2, 2]);
  },
);

scenario("inspect says what a start would import, and changes nothing", async (fixture) => {
  const old = new OldDirectory(fixture, "2.15");
  const before = contentsOf(old.directory);
  const { code, text } = await old.inspect(old.directory);
  assert.equal(code, 0);
  assert.match(
    text,
    /^stream JOBS: 7 messages from 2 to 12, 361 B\n {2}consumer worker: acknowledged up to 1, 3 pending$/m,
  );
  assert.match(text, /^disk: needs about \d+\.\d\d KB.*\nimport: yes, a start imports it\nstart: yes/m);
  assert.equal(JSON.parse((await old.inspect("--json", old.root)).text).nats_server_import.streams.length, 10);
  assert.deepEqual(contentsOf(old.directory), before);
  old.change("JOBS/meta.inf", (bytes) => bytes.with(3, 0));
  await assert.rejects(old.start());
  const damaged = await old.inspect(old.directory);
  assert.equal(damaged.code, 1);
  assert.match(damaged.text, /^problem: stream "JOBS" cannot be read: .*meta.inf: its checksum is wrong/m);
  assert.equal((await old.inspect("--js_import_skip", "JOBS", old.directory)).code, 0);
  await (await old.start(["-js_import_skip", "JOBS"])).server.stop();
  assert.match((await old.inspect(old.directory)).text, /import: no, it has been imported/);
});

/**
 * Servers on real databases, with clients: killed, swapped with the Go server and back, and during database outages.
 */
import assert from "node:assert/strict";
import { createDatabase, type DatabaseKind, type DatabaseServer } from "../../support/processes/database_servers.ts";
import { killWhileBurying } from "../../support/stan/dead_letters.ts";
import { eventually } from "../../support/deadline.ts";
import { killAndLook } from "../../support/jetstream/jetstream_restart.ts";
import { order } from "../../support/admin_client.ts";
import { findGoStreamingServer } from "../../support/processes/programs.ts";
import type { Scenario } from "../../support/scenario.ts";
import { serverCommand, type ServerProcess } from "../../support/processes/server_process.ts";
import { makeTables } from "../../support/store/sql_place.ts";
import { sqlScenarios } from "../../support/store/sql_scenario.ts";
import type { Received, StanClient } from "../../support/stan/stan_client.ts";

const reference = findGoStreamingServer();
const kinds: readonly DatabaseKind[] = ["postgres", "mysql"];

for (const kind of kinds) {
  const sql = sqlScenarios(kind);

  sql("what was acknowledged is there after a kill", async (fixture, args) => {
    const acknowledged = new Set<string>();
    for (let round = 1; round <= 3; round++) {
      const { server, url } = await fixture.server(args);
      const client = await fixture.client(url, `publisher-${round}`);
      const enough = new Promise<void>((resolve) => {
        for (let i = 1; i <= 3000; i++) {
          const text = `${round}.${i}`;
          client.publish("foo", text).then(() => {
            acknowledged.add(text);
            if (acknowledged.size >= 500 * round) resolve();
          }, () => {});
        }
      });
      await enough;
      await server.kill();
      client.abandon();
    }
    const { url } = await fixture.server(args);
    const all = await readAll(await fixture.client(url, "reader"), "foo", acknowledged);
    assert.equal(new Set(all.map(({ sequence }) => sequence)).size, all.length);
  });

  sql("kill -9 while dead letters are written neither loses nor doubles one", killWhileBurying);

  sql("streams and consumers are what they were when a standalone server was killed", async (fixture, args) => {
    await killAndLook(fixture, ["-js", ...args]);
  });

  sql("the Go server goes on with it and the other way round", async (fixture, args) => {
    const count = 40;
    let last = 0;
    /** Publishes, and reads on a durable that leaves every fourth message unacknowledged for the next server. */
    const use = async (command?: readonly string[]) => {
      const { server, url } = await fixture.server(args, command === undefined ? {} : { command });
      const client = await fixture.client(url, "me");
      const options = { durable: "dur", start: "first", manualAcks: true, ackWaitMillis: 1000 } as const;
      const subscription = await client.subscribe("foo", options);
      const before = new Set<number>();
      while (before.size < Math.floor(last / 4)) {
        const message = await subscription.next();
        assert.equal(message.sequence % 4, 0, `${message.sequence} was acknowledged`);
        before.add(message.sequence);
      }
      await client.publishMany("foo", count, last + 1);
      const fresh = new Set<number>();
      while (fresh.size < count) {
        const message = await subscription.next();
        if (message.sequence <= last) continue;
        assert.equal(message.text, String(message.sequence));
        fresh.add(message.sequence);
        if (message.sequence % 4 !== 0) message.ack();
      }
      last += count;
      await client.close();
      await server.terminate("SIGINT");
    };
    await use();
    await use([reference!]);
    await use();
    await use([reference!]);
    await use();
    const { url } = await fixture.server(args);
    const texts = (await readAll(await fixture.client(url, "reader"), "foo", new Set([String(last)]))).map(({ text }) =>
      text
    );
    assert.deepEqual(texts, Array.from({ length: last }, (_, i) => String(i + 1)));
  }, reference === undefined);

  sql("a database that goes away and comes back", async (fixture, args, at) => {
    const { server, url } = await fixture.server(args);
    const client = await fixture.client(url, "me");
    const acknowledged = new Set<string>();
    let refused = "";
    let next = 1;
    const publish = () => {
      const text = String(next++);
      return client.publish("foo", text).then(() => acknowledged.add(text), ({ message }) => refused = message);
    };
    await publish();
    await at.stop();
    await eventually(async () => {
      await publish();
      return refused === "" ? undefined : true;
    }, "a refusal");
    assert.match(refused, /^sql: /);
    assert.equal(acknowledged.size, 1);
    await at.start();
    await eventually(async () => {
      await publish();
      return acknowledged.size > 20 ? true : undefined;
    }, "publishing again");
    assert.ok(server.running);
    await readAll(client, "foo", acknowledged);
    assert.equal(await server.terminate("SIGINT"), 0);
  });

  sql("a channel that is removed while the database is away is gone when that is back", async (fixture, args, at) => {
    const { server, url } = await fixture.server(args);
    const client = await fixture.client(url, "me");
    await client.publishMany("foo", 3);
    await client.publish("bar", "1");
    await at.stop();
    for (const channel of ["foo", "bar"]) {
      const removed = await order(["channel", "rm", channel, "--yes", "-nats_server", url]);
      assert.match(removed.errors, /the outcome is unknown, and the command may take effect/);
    }
    await at.start();
    await eventually(() => client.publish("foo", "new").then(() => true, () => undefined), "publishing again");
    await server.kill();
    const again = await fixture.server(args);
    const channels = (await order(["channel", "ls", "--json", "-nats_server", again.url])).json;
    assert.deepEqual(channels.map(({ name, msgs }: { name: string; msgs: number }) => [name, msgs]), [["foo", 1]]);
  });

  sql("a database that is killed while many publish has what was acknowledged, and nothing that was refused", async (
    fixture,
    args,
    at,
  ) => {
    const { server, url } = await fixture.server(args);
    // A publish that is in flight when the database dies gets no reply.
    const client = await fixture.client(url, "me", { ackTimeout: 2_000 });
    const acknowledged = new Set<string>();
    const refused = new Set<string>();
    let next = 0;
    let isOver = false;
    const publish = async () => {
      while (!isOver) {
        const text = String(++next);
        const failed = ({ message }: Error) => message.startsWith("sql: ") && refused.add(text);
        await client.publish("foo", text).then(() => acknowledged.add(text), failed);
        isOver ||= !server.running;
      }
    };
    const all = Array.from({ length: 30 }, publish);
    for (let round = 1; round <= 3; round++) {
      const enough = acknowledged.size + 300;
      await eventually(() => isOver || acknowledged.size > enough ? true : undefined, "publishing");
      await at.stop("SIGKILL");
      await at.start();
    }
    const enough = acknowledged.size + 100;
    await eventually(() => acknowledged.size > enough ? true : undefined, "publishing again");
    assert.ok(!isOver, "the server has ended");
    isOver = true;
    await Promise.all(all);
    const found = (await readAll(client, "foo", acknowledged)).map(({ text }) => text);
    assert.deepEqual([new Set(found).size, found.filter((text) => refused.has(text))], [found.length, []]);
    assert.ok(server.running);
  });

  sql("a standby takes over from the active server, in any mix of implementations", async (fixture, args) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const group = [...args, "-ft_group", "ft", "-nats_server", url];
    const commands = reference === undefined ? [undefined, undefined] : [undefined, undefined, [reference], undefined];
    let client: StanClient | undefined;
    let active: ServerProcess | undefined;
    let count = 0;
    for (const command of commands) {
      const standby = fixture.launch(group, command === undefined ? {} : { command });
      if (active !== undefined) {
        await standby.line(/Starting in standby mode$/);
        await client!.publishMany("foo", 10, count + 1);
        count += 10;
        await active.kill();
      }
      active = await standby.ready();
      // Each takeover waits for the lock, so the client can miss several pings in a row.
      client ??= await fixture.client(url, "me", { stanMaxPingOut: 60 });
    }
    await client!.publishMany("foo", 10, count + 1);
    const all = await readAll(client!, "foo", new Set([String(count + 10)]));
    assert.deepEqual(all.map(({ text }) => text), Array.from({ length: count + 10 }, (_, i) => String(i + 1)));
  });

  sql("an active server that was frozen finds the lock taken, and writes nothing more", async (fixture, args) => {
    const { url } = await fixture.server(["-cid", "carrier"]);
    const group = [...args, "-ft_group", "ft", "-nats_server", url];
    const frozen = await fixture.launch(group).ready();
    const client = await fixture.client(url, "me");
    await client.publishMany("foo", 5);
    const standby = fixture.launch(group);
    await standby.line(/Starting in standby mode$/);
    frozen.signal("SIGSTOP");
    await standby.ready();
    await client.publishMany("foo", 5, 6);
    frozen.signal("SIGCONT");
    assert.equal(await frozen.exit(), 1);
    assert.match(frozen.tail(), /lost store lock: server ".*" has taken it/);
    await client.publishMany("foo", 5, 11);
    const all = await readAll(client, "foo", new Set(["15"]));
    assert.deepEqual(all.map(({ text }) => text), Array.from({ length: 15 }, (_, i) => String(i + 1)));
  });

  sql("a cluster whose nodes have a database each", async (fixture, args, at) => {
    const cluster = await nodesOf(fixture, args, at, "node");
    const nodes = await Promise.all(names.map((name) => cluster.start(name)));
    const leader = await Promise.any(nodes.map((node) => node.leads()));
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 50);
    // The third node may still be starting, and the next leader needs its vote.
    await cluster.haveAll(50);
    await leader.kill();
    await client.publishMany("foo", 50, 51);
    cluster.start(names[nodes.indexOf(leader)]!);
    await cluster.haveAll(100);
    const all = await readAll(client, "foo", new Set(["100"]));
    assert.deepEqual(all.map(({ text }) => text), Array.from({ length: 100 }, (_, i) => String(i + 1)));
  });

  sql("a node whose database is new gets what the others have, from the first message that is left", async (
    fixture,
    args,
    at,
  ) => {
    const cluster = await nodesOf(fixture, [...args, "-mm", "100"], at, "lost");
    const flags = ["-cluster_log_snapshots", "1", "-cluster_trailing_logs", "1"];
    const nodes = await Promise.all(names.map((name) => cluster.start(name, flags)));
    await Promise.any(nodes.map((node) => node.leads()));
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 120);
    await cluster.haveAll(100);
    await nodes[2]!.kill();
    await at.run(`lost_${names[2]}`, "delete from Messages; delete from Channels; delete from ServerInfo;");
    Deno.removeSync(`${fixture.folder}/log-${names[2]}`, { recursive: true });
    await client.publishMany("foo", 60, 121);
    const again = cluster.start(names[2]!, flags);
    await cluster.haveAll(100);
    assert.equal(await at.run(`lost_${names[2]}`, "select min(seq) from Messages;").then((text) => text.trim()), "81");
    assert.ok(again.running);
  });

  sql("a node's database is used without the cluster, with all that its log has", async (fixture, args) => {
    const flags = ["-cluster_log_path", "log"];
    const node = await fixture.server([...args, ...flags, "-clustered", "-cluster_node_id", "a", "-cluster_bootstrap"]);
    const first = await fixture.client(node.url, "me");
    const subscription = await first.subscribe("foo", { durable: "dur", start: "first", manualAcks: true });
    await first.publishMany("foo", 50);
    for (let i = 1; i <= 50; i++) {
      const message = await subscription.next();
      if (i <= 30) message.ack();
    }
    await first.publish("foo", "51");
    await node.server.kill();
    first.abandon();
    const alone = await fixture.server([...args, ...flags]);
    const client = await fixture.client(alone.url, "me");
    await client.publish("foo", "52");
    const durable = await client.subscribe("foo", { durable: "dur", start: "first" });
    const left = new Set<string>();
    while (!left.has("52")) left.add((await durable.next()).text);
    // What was acknowledged in the last second may come again.
    for (let i = 31; i <= 51; i++) assert.ok(left.has(String(i)), `${i} was not acknowledged`);
    assert.match(alone.server.tail(), /This store was left by node a of a cluster/);
  });

  sql("a database that is damaged is told when it is to be given to the Go server", async (_sim, args, at) => {
    const place = args.indexOf("-sql_source") + 1;
    const source = await createDatabase(at, "damaged");
    await makeTables(kind, source);
    const bytes = kind === "postgres" ? "decode('ff', 'hex')" : "unhex('ff')";
    await at.run("damaged", `insert into ServerInfo (uniquerow, id, proto, version) values (1, 'x', ${bytes}, 1);`);
    const { code, errors } = await order(["export-go", ...args.with(place, source)]);
    assert.match(errors, /^export-go: sql: ServerInfo cannot be read: /);
    assert.equal(code, 1);
  });

  sql("a cluster of the Go server is taken over with its databases, and given back", async (fixture, args, at) => {
    const cluster = await nodesOf(fixture, args, at, "go");
    // The Go server does not create tables.
    for (const name of names) await makeTables(kind, at.source(`go_${name}`));
    const former = names.map((name) => cluster.start(name, [], [reference!]));
    await Promise.any(former.map((node) => node.leads()));
    const before = await fixture.client(cluster.url, "me");
    const subscription = await before.subscribe("foo", { durable: "dur", start: "first", manualAcks: true });
    await before.publishMany("foo", 60);
    for (let i = 1; i <= 60; i++) {
      const message = await subscription.next();
      if (i % 3 !== 0) message.ack();
    }
    await before.close();
    for (const node of former) await node.terminate("SIGINT");
    const nodes = names.map((name) => cluster.start(name));
    await Promise.any(nodes.map((node) => node.leads()));
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 40, 61);
    const durable = await client.subscribe("foo", { durable: "dur", start: "first" });
    const left = new Set<number>();
    while (!left.has(100)) left.add((await durable.next()).sequence);
    for (let i = 3; i <= 60; i += 3) assert.ok(left.has(i), `${i} was not acknowledged`);
    await client.close();
    for (const node of nodes) await node.terminate("SIGINT");
    for (const name of names) {
      const exported = cluster.start(name, [], [...serverCommand(), "export-go"]);
      assert.equal(await exported.exit(), 0, exported.tail());
      assert.match(await exported.output, /is a Go server's now: node \w of a, b, c, 1 channels/);
    }
    const again = names.map((name) => cluster.start(name, [], [reference!]));
    await Promise.any(again.map((node) => node.leads()));
    const last = await fixture.client(cluster.url, "last");
    await last.publish("foo", "101");
    const all = await readAll(last, "foo", new Set(["101"]));
    assert.deepEqual(all.map(({ text }) => text), Array.from({ length: 101 }, (_, i) => String(i + 1)));
  }, reference === undefined);
}

const names = ["a", "b", "c"];

/** Three nodes on one NATS server, each with a database named after it. */
async function nodesOf(fixture: Scenario, args: readonly string[], at: DatabaseServer, prefix: string) {
  const { url } = await fixture.server(["-cid", "carrier"]);
  const place = args.indexOf("-sql_source") + 1;
  for (const name of names) await createDatabase(at, `${prefix}_${name}`);
  return {
    url,
    start(name: string, more: readonly string[] = [], command?: readonly string[]): ServerProcess {
      const peers = names.filter((each) => each !== name).join();
      const own = ["-clustered", "-cluster_node_id", name, "-cluster_peers", peers, "-cluster_log_path", `log-${name}`];
      const options = args.with(place, at.source(`${prefix}_${name}`));
      const flags = [...options, ...own, ...more, "-nats_server", url];
      return fixture.launch(flags, command === undefined ? {} : { command });
    },
    /** Waits until each database has `count` messages. */
    async haveAll(count: number): Promise<void> {
      await eventually(async () => {
        // A node that is still starting has not created its tables.
        const databases = names.map((name) =>
          at.run(`${prefix}_${name}`, "select count(*) from Messages;").catch(() => "")
        );
        return (await Promise.all(databases)).every((text) => text.trim() === String(count)) ? true : undefined;
      }, `${count} messages in all databases`);
    },
  };
}

/** Reads until everything `wanted` has come; returns all messages in order. */
async function readAll(client: StanClient, channel: string, wanted: ReadonlySet<string>) {
  const subscription = await client.subscribe(channel, { start: "first" });
  const missing = new Set(wanted);
  const all: Received[] = [];
  while (missing.size > 0) {
    const message = await subscription.next();
    // A leader change may redeliver any message.
    if (message.redelivered && message.sequence <= (all.at(-1)?.sequence ?? 0)) continue;
    all.push(message);
    missing.delete(message.text);
  }
  return all;
}

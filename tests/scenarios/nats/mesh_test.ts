/** Embedded NATS servers in a mesh. */
import assert from "node:assert/strict";
import { authority, serverIdentity } from "../../support/certificates.ts";
import { eventually } from "../../support/deadline.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import {
  bytes,
  closeAll,
  collect,
  everybodyHearsEverybody,
  meshed,
  responds,
  routePort,
  serve,
  startMember,
} from "../../support/nats/mesh.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { joinMesh, peerInfo } from "../../support/nats/raw_route_peer.ts";
import { StepWatch } from "../../support/step_watch.ts";
import { Tap } from "../../support/processes/tap.ts";
import { withStillTime } from "../../support/nats/embedded_nats.ts";
import { freePort } from "../../support/ports.ts";
import { writeWhole } from "../../support/whole_write.ts";

Deno.test("two servers with routes to each other, started at once: one route, and it stays", async () => {
  for (let round = 0; round < 5; round++) {
    const ports = [freePort(), freePort()];
    const [a, b] = await Promise.all([
      startMember("a", [ports[1]!], { port: ports[0]! }),
      startMember("b", [ports[0]!], { port: ports[1]! }),
    ]);
    await meshed(a, b);
    const ids = () => [...a.routes.list(), ...b.routes.list()].map((route) => route.id).join();
    const pinged = () => [a, b].every((server) => server.routes.list().every(({ roundTrip }) => roundTrip > 0));
    await eventually(async () => {
      // After a simultaneous dial, the second connection may arrive a moment later.
      const before = ids();
      await everybodyHearsEverybody(a, b);
      // Wait past the first pings and the redial intervals.
      if (round === 0) await eventually(() => pinged() || undefined, "the answers to the first pings");
      await meshed(a, b);
      return ids() === before || undefined;
    }, "a route that stays");
    await closeAll(a, b);
  }
});

Deno.test("three servers with one seed: a full mesh", async () => {
  const seed = await startMember("seed", []);
  const b = await startMember("b", [routePort(seed)]);
  const c = await startMember("c", [routePort(seed)]);
  await meshed(seed, b, c);
  await everybodyHearsEverybody(seed, b, c);
  assert.deepEqual(
    b.routes.list().map((route) => [route.remoteName, route.isConfigured]).sort(),
    [["c", false], ["seed", true]],
  );
  // A lost server is forgotten, and found again when it is back.
  const port = routePort(seed);
  await seed.close();
  await meshed(b, c);
  const again = await startMember("seed", [], { port });
  await meshed(again, b, c);
  await everybodyHearsEverybody(again, b, c);
  await closeAll(again, b, c);
});

Deno.test("two servers that know each other by gossip only find each other again", async () => {
  const seed = await startMember("seed", []);
  const b = await startMember("b", [routePort(seed)]);
  const c = await startMember("c", [routePort(seed)]);
  await meshed(seed, b, c);
  // Their route breaks, and no gossip introduces them again.
  const between = b.routes.list().find((route) => route.remoteName === "c") as unknown as {
    close(reason: string): void;
  };
  between.close("Read Error");
  assert.equal(b.routes.list().length, 1);
  await meshed(seed, b, c);
  await everybodyHearsEverybody(seed, b, c);
  await closeAll(seed, b, c);
});

Deno.test("a peer that restarts again and again leaves nothing behind", async () => {
  const a = await startMember("a", []);
  const here = a.openBus("here");
  const seen = collect(here, "from.b");
  serve(here, "at.a", "a");
  for (let round = 0; round < 20; round++) {
    const b = await startMember("b", [routePort(a)]);
    const there = b.openBus("there");
    serve(there, "at.b", "b");
    await responds(there, "at.a");
    await responds(here, "at.b");
    there.publish(bytes("from.b"), bytes(String(round)));
    await eventually(() => seen.length === round + 1 || undefined, "the message");
    await b.close();
    await eventually(() => a.routes.list().length === 0 || undefined, "the loss of the route");
    assert.equal((await here.request("at.b", bytes("?"), 60_000)).kind, "no responders");
  }
  assert.deepEqual(seen, Array.from({ length: 20 }, (_, i) => String(i)));
  assert.equal(a.globalAccount.tree.remoteCount, 0);
  await a.close();
});

Deno.test("a connection cut in the middle of a message delivers nothing of it", async () => {
  const a = await startMember("a", []);
  const seen = collect(a.openBus("here"), "cut");
  const first = await joinMesh(routePort(a), { server_id: "NX", server_name: "x" });
  assert.equal(first.burst, "RS+ $G cut\r\n");
  await first.peer.ask("RS+ $G over.there\r\n");
  await first.peer.send("RMSG $G cut 10\r\nhalf");
  await first.peer.close();
  await eventually(() => a.routes.list().length === 0 || undefined, "the loss of the route");
  assert.equal(a.globalAccount.tree.remoteCount, 0);
  const second = await joinMesh(routePort(a), { server_id: "NX", server_name: "x" });
  assert.equal(second.burst, "RS+ $G cut\r\n");
  await second.peer.ask("RMSG $G cut 5\r\nwhole\r\n");
  assert.deepEqual(seen, ["whole"]);
  await second.peer.close();
  await a.close();
});

Deno.test("no message is duplicated when a member leaves with messages in flight", async () => {
  const a = await startMember("a", []);
  const b = await startMember("b", [routePort(a)]);
  await meshed(a, b);
  const [stays, leaves] = [await RawNatsClient.connect(a.address.port), await RawNatsClient.connect(b.address.port)];
  await stays.ask(quietConnect() + "SUB work q 1\r\n");
  await leaves.ask(quietConnect() + "SUB work q 1\r\n");
  const publisher = await RawNatsClient.connect(a.address.port);
  await publisher.ask(quietConnect());
  await eventually(() => a.globalAccount.tree.remoteCount === 1 || undefined, "the other member");
  let commands = "";
  for (let i = 0; i < 2_000; i++) commands += `PUB work 4\r\n${String(i).padStart(4, "0")}\r\n`;
  await Promise.all([publisher.send(commands), leaves.send("UNSUB 1\r\n")]);
  await publisher.ask("");
  await eventually(() => a.globalAccount.tree.remoteCount === 0 || undefined, "the member's leave");
  await leaves.ask("");
  const got = [...(await stays.ask("")).matchAll(/MSG work 1 4\r\n(\d{4})/g)].map((match) => match[1]);
  const gotThere = [...leaves.received.matchAll(/MSG work 1 4\r\n(\d{4})/g)].map((match) => match[1]);
  const all = [...got, ...gotThere];
  assert.equal(new Set(all).size, all.length, "a message came twice");
  assert.ok(got.length > 900, `only ${got.length} came`);
  await Promise.all([stays.close(), leaves.close(), publisher.close(), closeAll(a, b)]);
});

Deno.test("a request across servers gets a reply, and 'no responders' after the service has gone", async () => {
  const a = await startMember("a", []);
  const b = await startMember("b", [routePort(a)]);
  const [asking, serving] = [a.openBus("asking"), b.openBus("serving")];
  const service = serve(serving, "service", "answer");
  await responds(asking, "service");
  service.unsubscribe();
  await eventually(() => a.globalAccount.tree.remoteCount === 0 || undefined, "the service's end");
  assert.equal((await asking.request("service", bytes("?"), 60_000)).kind, "no responders");
  await closeAll(a, b);
});

Deno.test("a malformed line ends the route, which is dialed again; clients notice nothing", async () => {
  const listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const ours = await startMember("ours", [(listener.addr as Deno.NetAddr).port]);
  const client = await RawNatsClient.connect(ours.address.port);
  await client.ask(quietConnect() + "SUB calm 1\r\n");
  for (const line of ["RS+ $G foo q\r\n", "RMSG $G 2\r\nhi\r\n", "RMSG $G calm * q 2\r\nhi\r\n"]) {
    const peer = new RawNatsClient(await listener.accept());
    await peer.send(peerInfo({ server_id: "NBAD", server_name: "bad" }));
    await peer.until((text) => text.includes("RS+ $G calm\r\n"));
    await peer.send("RS+ $G there\r\n" + line);
    assert.doesNotMatch(await peer.untilClosed(), /-ERR/);
    assert.equal(await client.ask("PUB calm 1\r\nx\r\n"), "MSG calm 1 1\r\nx\r\n");
    assert.deepEqual([ours.routes.list().length, ours.globalAccount.tree.remoteCount], [0, 0]);
    await peer.close();
  }
  listener.close();
  await client.close();
  await ours.close();
});

Deno.test("other cluster names are refused repeatedly, and generated names yield", async (t) => {
  await t.step("c1 and c2", async () => {
    const log = new RecordingLog();
    const a = await startMember("a", [], {}, {}, { log });
    const b = await startMember("b", [routePort(a)], { name: "c2" });
    await log.untilLines(/cluster name "c2" does not match "c1"/, 3);
    assert.deepEqual([a.routes.list().length, b.routes.list().length], [0, 0]);
    assert.deepEqual([a.cluster.name, b.cluster.name], ["c1", "c2"]);
    await closeAll(a, b);
  });
  await t.step("generated and c1, either dialing", async () => {
    for (const dialing of ["named", "unnamed"]) {
      const first = await startMember("first", [], dialing === "named" ? { name: "" } : {});
      const second = await startMember("second", [routePort(first)], dialing === "named" ? {} : { name: "" });
      await meshed(first, second);
      assert.deepEqual([first.cluster.name, second.cluster.name], ["c1", "c1"]);
      await closeAll(first, second);
    }
  });
  await t.step("three generated ones agree on the largest", async () => {
    const seed = await startMember("seed", [], { name: "" });
    const others = [
      await startMember("b", [routePort(seed)], { name: "" }),
      await startMember("c", [routePort(seed)], { name: "" }),
    ];
    const largest = [seed, ...others].map((server) => server.cluster.name!).sort().at(-1)!;
    await meshed(seed, ...others);
    for (const server of [seed, ...others]) assert.equal(server.cluster.name, largest);
    await everybodyHearsEverybody(seed, ...others);
    await closeAll(seed, ...others);
  });
});

Deno.test("a server of the same name is refused; a route to oneself is no loop", async () => {
  const port = freePort();
  const log = new RecordingLog();
  const a = await startMember("same", [port], { port }, {}, { log });
  const b = await startMember("same", [port]);
  await log.untilLines(/Remote server has a duplicate name: "same"/, 2);
  assert.deepEqual([a.routes.list().length, b.routes.list().length], [0, 0]);
  const c = await startMember("other", [port]);
  await meshed(a, c);
  assert.ok(log.count(/Duplicate Route/) <= 4, "it dialed itself all the time");
  await closeAll(a, b, c);
});

Deno.test("a route that reads nothing is closed at the write deadline, and publishers continue", async () => {
  const writeDeadline = 3_600_000;
  const cluster = { name: "c1", host: "127.0.0.1", port: 0 };
  await withStillTime({ writeDeadline, maxPending: 8 << 20, cluster }, async (server, clock) => {
    const stuck = await Deno.connect({ hostname: "127.0.0.1", port: routePort(server) });
    await stuck.write(
      bytes(`CONNECT {"cluster":"c1"}\r\n${peerInfo({ server_id: "NSTUCK", server_name: "stuck" })}RS+ $G flood\r\n`),
    );
    await eventually(() => server.globalAccount.tree.remoteCount === 1 || undefined, "the interest");
    const publisher = await RawNatsClient.connect(server.address.port);
    await publisher.ask(quietConnect());
    const batch = `PUB flood 60000\r\n${"x".repeat(60_000)}\r\n`.repeat(10);
    // A slow route applies backpressure to publishers, until it turns out to accept nothing at all.
    let replied = false;
    void publisher.ask(batch.repeat(20)).then(() => replied = true);
    await eventually(async () => {
      await clock.advance(100);
      return replied || undefined;
    }, "the end of the wait for the route");
    for (let i = 0; i < 10; i++) assert.equal(await publisher.ask(batch), "");
    assert.equal(server.routes.list().length, 1);
    await clock.advance(writeDeadline);
    assert.equal(server.routes.list().length, 0);
    assert.equal(await publisher.ask(batch), "");
    stuck.close();
    await publisher.close();
  });
});

Deno.test("200,000 subscriptions are sent, received and removed in batches", async () => {
  const count = 200_000;
  const a = await startMember("a", []);
  const client = await RawNatsClient.connect(a.address.port);
  await client.ask(quietConnect());
  const lines = (verb: string, from: number) =>
    Array.from({ length: 10_000 }, (_, i) => `${verb}some.rather.long.subject.${from + i}`);
  for (let from = 0; from < count; from += 10_000) {
    await client.send(lines("SUB ", from).map((line, i) => `${line} ${from + i}\r\n`).join(""));
  }
  assert.equal(await client.ask(""), "");
  const connection = await Deno.connect({ hostname: "127.0.0.1", port: routePort(a) });
  await connection.write(bytes(`CONNECT {"cluster":"c1"}\r\n${peerInfo({ server_id: "NX", server_name: "x" })}`));
  // While the peer reads nothing, little is buffered for it, and clients are still served.
  await eventually(() => a.routes.list().length === 1 || undefined, "the route");
  for (let i = 0; i < 50; i++) assert.equal(await client.ask("PUB nobody 1\r\nx\r\n"), "");
  const kept = a.routes.list()[0]!.pendingBytes;
  assert.ok(kept > 0 && kept < 4e6, `${kept} bytes are kept`);
  let told = 0;
  const buffer = new Uint8Array(1 << 20);
  while (told < count + 1) {
    const read = await connection.read(buffer);
    assert.ok(read !== null);
    for (let i = 0; i < read; i++) if (buffer[i] === 10) told++;
  }
  const { tree } = a.globalAccount;
  const known = new StepWatch(() => tree.remoteCount);
  for (let from = 0; from < count; from += 10_000) {
    await writeWhole(connection, bytes(lines("RS+ $G ", from).join("\r\n") + "\r\n"));
  }
  await eventually(() => tree.remoteCount === count || undefined, "its interest");
  connection.close();
  await eventually(() => a.routes.list().length === 0 || undefined, "the route's end");
  // Subscriptions of the closed route no longer match, even before they are removed.
  await client.ask("SUB inbox x\r\n");
  const request = "PUB some.rather.long.subject.199999 inbox 0\r\n\r\n";
  await client.ask(quietConnect({ headers: true, no_responders: true }) + "UNSUB 199999\r\n");
  assert.match(await client.ask(request), /503/);
  await eventually(() => tree.remoteCount === 0 || undefined, "everything forgotten");
  const most = await known.end();
  assert.ok(most <= 5_000, `${most} in one turn`);
  await client.close();
  await a.close();
});

Deno.test("TLS on routes: handshake first, with certificates on both sides", async () => {
  const tls = { certificate: serverIdentity.certificate, key: serverIdentity.key, authorities: authority };
  const a = await startMember("a", [], { tls });
  const plain = await Deno.connect({ hostname: "127.0.0.1", port: routePort(a) });
  const b = await startMember("b", [routePort(a)], { tls });
  const c = await startMember("c", [routePort(a)], { tls });
  await meshed(a, b, c);
  await everybodyHearsEverybody(a, b, c);
  await plain.write(bytes("CONNECT {}\r\n"));
  const response = new Uint8Array(64);
  const read = await plain.read(response).catch(() => null);
  assert.ok(read === null || response[0] === 0x15, "something but a TLS alert came to a plain peer");
  plain.close();
  const log = new RecordingLog();
  const outsider = await startMember("stranger", [routePort(a)], {}, {}, { log });
  await log.untilLines(/Router connection closed/);
  assert.equal(outsider.routes.list().length, 0);
  await closeAll(a, b, c, outsider);
});

Deno.test("a silent route resumes on another connection, with everything that was in flight", async () => {
  const tls = { certificate: serverIdentity.certificate, key: serverIdentity.key, authorities: authority };
  const security = { tls, authorization: { user: "u", password: "p" } };
  const a = await startMember("a", [], security);
  const tap = new Tap(routePort(a));
  const b = await startMember("b", [], { ...security, routes: [`nats-route://u:p@127.0.0.1:${tap.port}`] });
  await meshed(a, b);
  const [busA, busB] = [a.openBus("test"), b.openBus("test")];
  const [heardA, heardB] = [collect(busA, "to.a"), collect(busB, "to.b")];
  await everybodyHearsEverybody(a, b);
  const said: string[] = [];
  const tell = (count: number) => {
    for (let i = 0; i < count; i++) {
      const text = `${said.length} ${"x".repeat(10_000)}`;
      said.push(text);
      busA.publish(bytes("to.b"), bytes(text));
      busB.publish(bytes("to.a"), bytes(text));
    }
  };
  for (let round = 0; round < 3; round++) {
    tell(300);
    await eventually(() => heardA.length > said.length - 200 || undefined, "some of it");
    tap.stall();
    tell(300);
    await eventually(() => Math.min(heardA.length, heardB.length) >= said.length || undefined, "all of it");
  }
  assert.ok(heardA.join() === said.join() && heardB.join() === said.join(), "lost, doubled or disordered");
  assert.deepEqual([a, b].map((server) => server.routes.past.inMessages), [0, 0]);
  await closeAll(a, b);
  tap.close();
});

Deno.test("a lame duck of three: its peers' clients are sent to the others", async () => {
  const a = await startMember("a", [], {}, { lameDuckGracePeriod: 10, lameDuckDuration: 50 });
  const b = await startMember("b", [routePort(a)]);
  const c = await startMember("c", [routePort(a)]);
  await meshed(a, b, c);
  const url = (server: NatsServer) => `127.0.0.1:${server.address.port}`;
  const clients = [await RawNatsClient.connect(b.address.port), await RawNatsClient.connect(c.address.port)];
  for (const client of clients) await client.ask(quietConnect({ protocol: 1 }));
  assert.deepEqual((clients[0]!.info["connect_urls"] as string[]).sort(), [a, b, c].map(url).sort());
  const leaving = a.lameDuck();
  for (const client of clients) {
    const told = await client.until((text) => text.includes("INFO"));
    const { connect_urls: urls, ldm } = JSON.parse(told.slice(5)) as { connect_urls: string[]; ldm?: boolean };
    assert.deepEqual([urls.sort(), ldm], [[b, c].map(url).sort(), undefined]);
  }
  await leaving;
  for (const client of clients) await client.close();
  await closeAll(a, b, c);
});

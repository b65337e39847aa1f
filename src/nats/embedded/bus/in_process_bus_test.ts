import assert from "node:assert/strict";
import { TEST_TIMEOUT } from "../../../../tests/support/deadline.ts";
import { quietConnect, RawNatsClient } from "../../../../tests/support/nats/raw_nats_client.ts";
import type { Inbound } from "../../../ports/message_bus.ts";
import { withEmbedded, withStillTime } from "../../../../tests/support/nats/embedded_nats.ts";
import { testInOwnProcess } from "../../../../tests/support/own_process.ts";
import { countRetained } from "../../../../tests/support/retention.ts";

const encoder = new TextEncoder();
const bytes = (text: string) => encoder.encode(text);

function read(message: Inbound): { subject: string; reply: string; payload: string; noResponders: boolean } {
  const text = (start: number, end: number) => new TextDecoder().decode(message.buffer.subarray(start, end));
  return {
    subject: text(message.subjectStart, message.subjectEnd),
    reply: text(message.replyStart, message.replyEnd),
    payload: text(message.payloadStart, message.payloadEnd),
    noResponders: message.noResponders,
  };
}

Deno.test("InProcessBus exchanges messages with a client in both directions", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    const got: unknown[] = [];
    let batches = 0;
    bus.subscribe("to.server.*", (message) => got.push(read(message)));
    bus.onBatchEnd(() => {
      batches++;
      bus.publish(bytes("to.client"), bytes("back"));
      bus.publishRequest(bytes("to.client"), bytes("reply.here"), bytes(""));
    });
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect() + "SUB to.client 7\r\n");
    await client.send("PUB to.server.a r 2\r\nhi\r\nPUB to.server.b 0\r\n\r\n");
    const response = await client.until((text) => text.includes("reply.here 0\r\n\r\n"));
    assert.equal(response, "MSG to.client 7 4\r\nback\r\nMSG to.client 7 reply.here 0\r\n\r\n");
    assert.deepEqual(got, [
      { subject: "to.server.a", reply: "r", payload: "hi", noResponders: false },
      { subject: "to.server.b", reply: "", payload: "", noResponders: false },
    ]);
    assert.equal(batches, 1);
    await client.close();
  });
});

Deno.test("InProcessBus.request returns a reply, no responders, or a timeout", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    assert.deepEqual(await bus.request("service", bytes("?"), TEST_TIMEOUT), { kind: "no responders" });
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect() + "SUB service 1\r\n");
    assert.deepEqual(await bus.request("service", bytes("?"), 30), { kind: "timeout" });
    client.take();
    const pending = bus.request("service", bytes("?"), TEST_TIMEOUT);
    const request = await client.until((text) => text.includes("?\r\n"));
    const inbox = /MSG service 1 (\S+) 1\r\n/.exec(request)![1]!;
    await client.send(`PUB ${inbox} 3\r\nyes\r\n`);
    assert.deepEqual(await pending, { kind: "reply", payload: bytes("yes") });
    await client.close();
  });
});

Deno.test("InProcessBus serves other buses of the same server, without running one handler inside another", async () => {
  await withEmbedded({}, async (server) => {
    const one = server.openBus("one");
    const two = server.openBus("two");
    let inside = false;
    two.subscribe("ping", (message) => {
      assert.equal(inside, false);
      inside = true;
      const { reply } = read(message);
      two.publish(bytes(reply), bytes("pong"));
      inside = false;
    });
    assert.deepEqual(await one.request("ping", bytes(""), TEST_TIMEOUT), { kind: "reply", payload: bytes("pong") });
    const statuses: boolean[] = [];
    one.subscribe("my.inbox", (message) => statuses.push(message.noResponders));
    one.publishRequest(bytes("nobody"), bytes("my.inbox"), bytes(""));
    await one.flush();
    assert.deepEqual(statuses, [true]);
  });
});

Deno.test("InProcessBus refuses what cannot be published, and everything once it is closed", async () => {
  await withEmbedded({ maxPayload: 10 }, async (server) => {
    const bus = server.openBus("test");
    for (const subject of ["", "a b", "a..b", ".a", "a.", "*", "a.>", ">"]) {
      assert.equal(bus.publish(bytes(subject), bytes("x")), false, subject);
    }
    assert.equal(bus.publish(bytes("a.>b"), bytes("0123456789")), true);
    assert.equal(bus.publish(bytes("a"), bytes("0123456789x")), false);
    let heard = 0;
    const listening = bus.subscribe("a", () => heard++);
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect() + "PUB a 0\r\n\r\n");
    assert.equal(heard, 1);
    listening.unsubscribe();
    await client.ask("PUB a 0\r\n\r\n");
    assert.equal(heard, 1);
    await bus.close();
    assert.equal(bus.connected, false);
    assert.equal(bus.publish(bytes("a"), bytes("")), false);
    assert.deepEqual(await bus.request("a", bytes(""), 10), { kind: "disconnected" });
    await client.close();
  });
});

Deno.test("InProcessBus marks a 503 status as no responders", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    const got: unknown[] = [];
    bus.subscribe("inbox", (message) => got.push(read(message)));
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(quietConnect({ headers: true }) + "HPUB inbox 16 16\r\nNATS/1.0 503\r\n\r\n\r\n");
    await client.ask("HPUB inbox 12 14\r\nNATS/1.0\r\n\r\nhi\r\n");
    assert.deepEqual(got, [
      { subject: "inbox", reply: "", payload: "", noResponders: true },
      { subject: "inbox", reply: "", payload: "hi", noResponders: false },
    ]);
    await client.close();
  });
});

Deno.test("InProcessBus.publishAs delivers under another subject, with headers and a reply subject", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask('CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB in.1 7\r\nSUB in.* 8\r\n');
    const payload = bytes("NATS/1.0\r\n\r\nhi");
    const reply = bytes("$JS.ACK.a.b");
    assert.equal(bus.publishAs!(bytes("in.1"), bytes("orders"), reply, payload, 0, 12, 14), true);
    assert.equal(bus.publishAs!(bytes("in.1"), bytes("orders"), new Uint8Array(0), payload, 12, 12, 14), true);
    assert.equal(bus.publishAs!(bytes("nobody"), bytes("orders"), reply, payload, 12, 12, 14), false);
    assert.deepEqual([bus.isHeard!(bytes("in.2")), bus.isHeard!(bytes("nobody"))], [true, false]);
    const seen = await client.until((text) => text.includes("orders 7 2\r\nhi\r\n"));
    const withHeaders = "$JS.ACK.a.b 12 14\r\nNATS/1.0\r\n\r\nhi\r\n";
    assert.equal(
      seen,
      `HMSG orders 8 ${withHeaders}HMSG orders 7 ${withHeaders}MSG orders 8 2\r\nhi\r\nMSG orders 7 2\r\nhi\r\n`,
    );
    await client.close();
  });
});

Deno.test("InProcessBus.publishAs delivers a wildcard subject and a payload above max_payload, but no white space", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    bus.subscribe("in", () => {});
    const none = new Uint8Array(0);
    const large = new Uint8Array(bus.maxPayload + 1);
    assert.equal(bus.publishAs!(bytes("in"), bytes("o.*"), none, large, 0, 0, large.length), true);
    assert.equal(bus.publishAs!(bytes("in"), bytes("o x"), none, none, 0, 0, 0), false);
    await bus.flush();
  });
});

Deno.test("InProcessBus.hasLiteralSubscriber ignores wildcard subscriptions and other queue groups", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask('CONNECT {"verbose":false}\r\nSUB a.* 1\r\nSUB a.* g 2\r\nSUB a.plain 3\r\nSUB a.queue g 4\r\n');
    const found = (subject: string) =>
      ["", "g", "h"].filter((queue) => bus.hasLiteralSubscriber!(bytes(subject), queue));
    assert.deepEqual([found("a.other"), found("a.plain"), found("a.queue")], [[], [""], ["g"]]);
    await client.close();
  });
});

Deno.test("InProcessBus puts headers before the payload, also for messages from other buses", async () => {
  await withEmbedded({}, async (server) => {
    const bus = server.openBus("test");
    const got: string[] = [];
    bus.subscribe("x", ({ buffer, headersStart, payloadStart, payloadEnd }) => {
      const text = (start: number, end: number) => new TextDecoder().decode(buffer.subarray(start, end));
      got.push(`${text(headersStart, payloadStart)}|${text(payloadStart, payloadEnd)}`);
    });
    const client = await RawNatsClient.connect(server.address.port);
    await client.ask(
      'CONNECT {"verbose":false,"headers":true}\r\nHPUB x 12 14\r\nNATS/1.0\r\n\r\nhi\r\nPUB x 2\r\nho\r\n',
    );
    const payload = bytes("NATS/1.0\r\n\r\nhi");
    server.openBus("other").publishAs!(bytes("x"), bytes("x"), new Uint8Array(0), payload, 0, 12, 14);
    await bus.flush();
    assert.deepEqual(got, ["NATS/1.0\r\n\r\n|hi", "|ho", "NATS/1.0\r\n\r\n|hi"]);
    await client.close();
  });
});

Deno.test("a held-back publisher is read again when it is released, or after two seconds", async () => {
  await withStillTime({}, async (server, clock) => {
    const bus = server.openBus("test");
    let heard = Promise.withResolvers<void>();
    let room = Promise.withResolvers<void>();
    bus.subscribe("much", () => {
      bus.holdBack!(room.promise);
      heard.resolve();
    });
    const client = await RawNatsClient.connect(server.address.port);
    const other = await RawNatsClient.connect(server.address.port);
    for (const each of [client, other]) await each.ask(quietConnect());
    for (const resume of [() => room.resolve(), () => clock.advance(2_000)]) {
      [heard, room] = [Promise.withResolvers(), Promise.withResolvers()];
      await client.send("PUB much 1\r\nx\r\n");
      await heard.promise;
      client.take();
      const replied = client.ask("");
      for (let i = 0; i < 3; i++) await other.ask("");
      assert.equal(client.received, "");
      await resume();
      await replied;
    }
    await Promise.all([client.close(), other.close()]);
  });
});

Deno.test("caughtUp reports a lagging subscriber and resolves when it has caught up", async () => {
  await withEmbedded({ maxPending: 512 * 1024 * 1024 }, async (server) => {
    const bus = server.openBus("test");
    const client = await Deno.connect({ port: server.address.port });
    const ready = new Promise<void>((resolve) => void bus.subscribe("ready", () => resolve()));
    await client.write(bytes("CONNECT {}\r\nSUB much 1\r\nPUB ready 0\r\n\r\n"));
    await ready;
    assert.equal(bus.caughtUp!(bytes("much")), undefined);
    const megabyte = new Uint8Array(1024 * 1024);
    for (let i = 0; i < 100; i++) bus.publish(bytes("much"), megabyte);
    const caughtUp = bus.caughtUp!(bytes("much"));
    assert.ok(caughtUp !== undefined);
    assert.equal(bus.caughtUp!(bytes("nobody")), undefined);
    const reading = (async () => {
      while (await client.read(megabyte).catch(() => null) !== null);
    })();
    await caughtUp;
    client.close();
    await reading;
  });
});

testInOwnProcess(
  import.meta.url,
  "InProcessBus keeps neither its last payload nor a client's buffer",
  () =>
    withEmbedded({}, async (server) => {
      const bus = server.openBus("test");
      const sent: WeakRef<object>[] = [], received: Inbound[] = [];
      bus.subscribe("in", (message) => {
        const payload = new Uint8Array(1_000);
        received.push(message);
        sent.push(new WeakRef(payload));
        bus.publish(bytes("out"), payload);
      });
      const client = await RawNatsClient.connect(server.address.port);
      await client.ask(`${quietConnect()}PUB in 0\r\n\r\n`);
      assert.deepEqual([await countRetained(sent), received.map(({ buffer }) => buffer.length)], [0, [0]]);
      await client.close();
    }),
);

/** The connection against misbehaving peers, each scripted on a real socket. */
import assert from "node:assert/strict";
import { authority, serverIdentity } from "../../../tests/support/certificates.ts";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import { withEmbedded } from "../../../tests/support/nats/embedded_nats.ts";
import { freePort } from "../../../tests/support/ports.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { ProcessClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { type Log, silentLog } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import type { Connection, Network } from "../../ports/network.ts";
import { systemClock, systemNetwork, systemRandom } from "../../system/mod.ts";
import { connectBus } from "./client_bus.ts";

const network = systemNetwork();
const ports = { network, clock: systemClock(), random: systemRandom(), log: silentLog };
const info = 'INFO {"server_id":"x","version":"2.9.24","proto":1,"headers":true,"max_payload":1024} \r\n';

/** One accepted connection, with a text interface. */
class Peer {
  readonly #connection: Connection;
  #heard = "";

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  say(text: string): Promise<void> {
    return this.#connection.write(Uint8Array.from(text, (char) => char.charCodeAt(0)));
  }

  /** Waits for `text`, and consumes and returns everything up to it. */
  async hear(text: string): Promise<string> {
    const buffer = new Uint8Array(65536);
    while (!this.#heard.includes(text)) {
      const count = await this.#connection.read(buffer);
      if (count === 0) throw new Error(`the bus hung up before it said ${text}`);
      this.#heard += new TextDecoder("latin1").decode(buffer.subarray(0, count));
    }
    const end = this.#heard.indexOf(text) + text.length;
    const heard = this.#heard.slice(0, end);
    this.#heard = this.#heard.slice(end);
    return heard;
  }

  async welcome(): Promise<void> {
    await this.say(info);
    await this.hear("PING\r\n");
    await this.say("PONG\r\n");
  }

  close(): void {
    this.#connection.close();
  }
}

/** Runs a server that handles its connections in turn by `scripts`. `body` gets the URL. */
async function withPeers(
  scripts: ((peer: Peer) => Promise<void>)[],
  body: (url: string) => Promise<void>,
): Promise<void> {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const peers: Peer[] = [];
  const serving = (async () => {
    for (const script of scripts) {
      const connection = await listener.accept();
      if (connection === undefined) return;
      const peer = new Peer(connection);
      peers.push(peer);
      await script(peer);
    }
  })();
  // An error there is reported below, or has failed the body already.
  serving.catch(() => {});
  try {
    await body(`nats://127.0.0.1:${listener.address.port}`);
    await serving;
  } finally {
    for (const peer of peers) peer.close();
    listener.close();
  }
}

function open(url: string, through: Network = network, log: Log = silentLog): Promise<MessageBus> {
  return connectBus({ servers: [url], name: "test", reconnectWait: 10 }, { ...ports, network: through, log });
}

/** A network that returns one byte per read. */
const trickling: Network = {
  ...network,
  async dial(address, options) {
    const inner = await network.dial(address, options);
    return {
      local: inner.local,
      remote: inner.remote,
      read: (into) => inner.read(into.subarray(0, 1)),
      write: (bytes) => inner.write(bytes),
      close: () => inner.close(),
    };
  },
};

for (
  const [what, said, message] of [
    ["is no NATS server", "HTTP/1.1 400 Bad Request\r\n\r\n", /^nats: the peer is no NATS server, it sent "HTTP/],
    ["sends an INFO that is no JSON", "INFO {nonsense\r\n", /is no NATS server/],
    ["sends a PING first", "PING\r\n", /is no NATS server/],
    ["refuses before TLS", `INFO {"tls_required":true}\r\n-ERR 'no memory'\r\n`, /^nats: no memory$/],
    ["says nothing", "", /closed the connection before it said anything/],
  ] as const
) {
  Deno.test(`connectBus() refuses a peer that ${what}`, async () => {
    await withPeers([async (peer) => {
      await peer.say(said);
      peer.close();
    }], (url) => assert.rejects(open(url), { name: "NatsFailed", message }));
  });
}

Deno.test("connectBus() refuses at once when the peer hangs up during the handshake", async () => {
  await withPeers([async (peer) => {
    await peer.say(info);
    await peer.hear("PING\r\n");
    peer.close();
  }], (url) => assert.rejects(open(url), { name: "NatsFailed" }));
});

Deno.test("CONNECT names the client and asks for headers and no-responders", async () => {
  await withPeers([async (peer) => {
    await peer.say(info);
    const line = (await peer.hear("PING\r\n")).split("\r\n")[0]!;
    const connect = JSON.parse(line.slice("CONNECT ".length)) as Record<string, unknown>;
    assert.deepEqual(
      [
        connect["name"],
        connect["headers"],
        connect["no_responders"],
        connect["verbose"],
        connect["pedantic"],
        connect["protocol"],
      ],
      ["test", true, true, false, false, 1],
    );
    await peer.say("PONG\r\n");
  }], async (url) => {
    const bus = await open(url);
    assert.equal(bus.maxPayload, 1024);
    await bus.close();
  });
});

Deno.test("frames split at every byte arrive whole, and the library's subscriptions bypass the data plane", async () => {
  const seen: string[] = [];
  const all = Promise.withResolvers<void>();
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    const foreign = "MSG a 1 2\r\nno\r\nMSG a s9 2\r\nno\r\n";
    await peer.say(`MSG a s1 2\r\nhi\r\n${foreign}HMSG a s1 r 12 14\r\nNATS/1.0\r\n\r\nho\r\n`);
  }], async (url) => {
    const bus = await open(url, trickling);
    bus.onBatchEnd(() => {
      seen.push("end");
      if (seen.length === 4) all.resolve();
    });
    bus.subscribe("a", (message) => {
      seen.push(new TextDecoder().decode(message.buffer.slice(message.payloadStart, message.payloadEnd)));
    });
    await all.promise;
    assert.deepEqual(seen, ["hi", "end", "ho", "end"]);
    await bus.close();
  });
});

Deno.test("a message larger than the read buffer arrives whole", async () => {
  const payload = "0123456789".repeat(100_000);
  const got = Promise.withResolvers<string>();
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    await peer.say(`MSG a s1 3\r\nabc\r\nMSG a s1 ${payload.length}\r\n${payload}\r\nMSG a s1 3\r\nend\r\n`);
  }], async (url) => {
    const bus = await open(url);
    let seen = "";
    bus.subscribe("a", (message) => {
      seen += new TextDecoder().decode(message.buffer.slice(message.payloadStart, message.payloadEnd));
      if (seen.endsWith("end")) got.resolve(seen);
    });
    assert.equal(await got.promise === `abc${payload}end`, true);
    await bus.close();
  });
});

Deno.test("a message with an excessive size ends the connection", async () => {
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    await peer.say("MSG a s1 999999999\r\n");
  }], async (url) => {
    const bus = await open(url);
    const lost = new Promise<boolean>((resolve) => bus.onConnection(resolve));
    bus.subscribe("a", () => {});
    assert.equal(await lost, false);
    await bus.close();
  });
});

Deno.test("a PING gets a PONG, and an INFO changes the maximum payload", async () => {
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.say(`${info.replace("1024", "10")}PING\r\n`);
    await peer.hear("PONG\r\n");
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
  }], async (url) => {
    const bus = await open(url);
    await bus.flush();
    assert.equal(bus.maxPayload, 10);
    assert.equal(bus.publish(Uint8Array.of(97), new Uint8Array(11)), false);
    assert.equal(bus.publish(Uint8Array.of(97), new Uint8Array(10)), true);
    await bus.close();
  });
});

Deno.test("garbage on an established connection causes a reconnect with the same subscriptions", async () => {
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    await peer.say("MSG a s1 xx\r\n");
  }, async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
  }], async (url) => {
    const bus = await open(url);
    const told: boolean[] = [];
    const back = new Promise<void>((resolve) =>
      bus.onConnection((connected) => {
        told.push(connected);
        if (connected) resolve();
      })
    );
    bus.subscribe("a", () => {});
    await back;
    assert.deepEqual(told, [false, true]);
    await bus.close();
  });
});

Deno.test("a server that refuses a reconnect is retried for ever", async () => {
  const refuse = async (peer: Peer) => {
    await peer.say(info);
    await peer.hear("PING\r\n");
    await peer.say("-ERR 'Authorization Violation'\r\n");
    peer.close();
  };
  const disconnect = async (peer: Peer) => {
    await peer.welcome();
    await peer.hear("PING\r\n");
    peer.close();
  };
  const stay = async (peer: Peer) => {
    await peer.welcome();
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
  };
  await withPeers([
    async (peer) => {
      await peer.welcome();
      await peer.hear("SUB a s1\r\n");
      peer.close();
    },
    refuse,
    refuse,
    refuse,
    disconnect,
    stay,
  ], async (url) => {
    const log = new RecordingLog();
    const bus = await open(url.replace("//", "//me:secret@"), network, log);
    bus.subscribe("a", () => {});
    const told: boolean[] = [];
    await new Promise<void>((resolve) =>
      bus.onConnection((connected) => {
        told.push(connected);
        if (connected) resolve();
      })
    );
    // The connection that broke before its subscriptions were confirmed was never announced.
    assert.deepEqual(told, [false, true]);
    assert.equal(bus.connected, true);
    assert.deepEqual(log.lines, [
      'ERR connection "test" has been disconnected: EOF',
      `ERR connection "test" failed to connect to NATS Server at "${url}": nats: Authorization Violation`,
      `INF connection "test" reconnected to NATS Server at "${url}"`,
    ]);
    await bus.close();
  });
});

Deno.test("a connection that breaks as soon as it is made is made again", async () => {
  const stay = async (peer: Peer) => {
    await peer.welcome();
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
  };
  const leave = async (peer: Peer) => {
    await peer.say(info);
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
    peer.close();
  };
  await withPeers([leave, leave, leave, stay], async (url) => {
    const bus = await open(url);
    await new Promise<void>((resolve) => bus.onConnection((connected) => connected && resolve()));
    await bus.close();
  });
});

Deno.test("a server's error is logged once, by itself or as the reason for the disconnect", async () => {
  await withPeers([async (peer) => {
    await peer.welcome();
    await peer.hear("SUB a s1\r\n");
    const [harmless, fatal] = ["'Permissions Violation for Publish to \"a\"'", "'Stale Connection'"];
    await peer.say(`-ERR ${harmless}\r\n-ERR ${harmless}\r\n`);
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
    await peer.say(`-ERR ${harmless}\r\n-ERR ${fatal}\r\n`);
    peer.close();
  }], async (url) => {
    const log = new RecordingLog();
    const bus = await open(url, network, log);
    bus.subscribe("a", () => {});
    await log.untilLines(/disconnected/);
    assert.deepEqual(log.lines, [
      'ERR Asynchronous error on connection test: nats: Permissions Violation for Publish to "a"',
      'ERR connection "test" has been disconnected: nats: Stale Connection',
    ]);
    await bus.close();
  });
});

Deno.test("a configured server that is down at the start is logged, and the next one is used", async () => {
  const dead = `nats://127.0.0.1:${freePort()}`;
  await withPeers([(peer) => peer.welcome()], async (url) => {
    const log = new RecordingLog();
    const servers = [dead.replace("//", "//me:secret@"), url.replace("//", "//t0ken@")];
    const bus = await connectBus({ servers, name: "test" }, { ...ports, log });
    assert.equal(log.lines.length, 1);
    assert.match(
      log.lines[0]!,
      /^WRN connection "test" failed to connect to NATS Server at "(.*)": cannot connect to 127.0.0.1:\d+: .*refused/,
    );
    assert.equal(log.lines[0]!.includes(`"${dead}"`), true);
    await bus.close();
  });
});

Deno.test("a server that hangs is abandoned for the next one", async () => {
  const clock = new ProcessClock(systemClock());
  await withPeers([(peer) => peer.welcome(), async (peer) => {
    await peer.welcome();
    await peer.hear("PING\r\n");
    await peer.say("PONG\r\n");
  }], async (url) => {
    const log = new RecordingLog();
    const bus = await connectBus({ servers: [url], name: "test", reconnectWait: 10 }, { ...ports, clock, log });
    clock.pace(20);
    await log.untilLines(/disconnected/);
    // The next server has the time that it needs on a busy machine.
    clock.pace(1);
    await log.untilLines(/reconnected/);
    assert.equal(log.lines[0], 'ERR connection "test" has been disconnected: nats: stale connection');
    await bus.close();
  });
});

Deno.test("a server that wants TLS first gets it, and without delay once that is known", async () => {
  const tls = { ...serverIdentity, handshakeFirst: true, timeout: TEST_TIMEOUT };
  const log = new RecordingLog();
  await withEmbedded({ tls }, async (server) => {
    const options = { servers: [`nats://localhost:${server.address.port}`], name: "test", reconnectWait: 10 };
    const bus = await connectBus({ ...options, tls: { authorities: authority } }, { ...ports, log });
    assert.equal(bus.way?.encrypted, true);
    const { connections } = server.totals;
    for (const session of server.sessions.values()) session.close("test");
    await log.untilLines(/reconnected/);
    assert.equal(server.totals.connections, connections + 1);
    await bus.close();
    const unknown = { name: "NatsFailed", code: "CERTIFICATE" };
    await assert.rejects(connectBus(options, ports), unknown);
  });
});

Deno.test("a server that is merely slow to send INFO is waited for", async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const clock = new ProcessClock(systemClock());
  clock.pace(100);
  const connecting = connectBus(
    { servers: [`nats://127.0.0.1:${listener.address.port}`], name: "test" },
    { ...ports, clock },
  );
  const slow = new Peer((await listener.accept())!);
  // The client has taken the silence to mean TLS first.
  const other = new Peer((await listener.accept())!);
  clock.pace(1);
  await slow.welcome();
  await (await connecting).close();
  slow.close();
  other.close();
  listener.close();
});

Deno.test("a slow server without TLS is not reported as a fault of TLS", async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const clock = new ProcessClock(systemClock());
  clock.pace(100);
  const connecting = connectBus({ servers: [`nats://127.0.0.1:${listener.address.port}`], name: "test" }, {
    ...ports,
    clock,
  });
  const refused = assert.rejects(connecting, (error: Error) => !error.message.includes("TLS"));
  const [slow, other] = [new Peer((await listener.accept())!), new Peer((await listener.accept())!)];
  clock.pace(1);
  await other.say('INFO {"max_payload":1048576}\r\n');
  slow.close();
  await refused;
  other.close();
  listener.close();
});

Deno.test("if a slow server replies at last, its reply is the reason for the failure", async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const clock = new ProcessClock(systemClock());
  clock.pace(100);
  const connecting = connectBus(
    { servers: [`nats://127.0.0.1:${listener.address.port}`], name: "test", tls: { authorities: authority } },
    { ...ports, clock },
  );
  const refused = assert.rejects(connecting, { name: "NatsFailed", code: "SECURE_NOT_AVAILABLE" });
  const slow = new Peer((await listener.accept())!);
  const other = new Peer((await listener.accept())!);
  clock.pace(1);
  await slow.say('INFO {"max_payload":1048576}\r\n');
  other.close();
  await refused;
  slow.close();
  listener.close();
});

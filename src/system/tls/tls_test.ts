import assert from "node:assert/strict";
import { TEST_TIMEOUT } from "../../../tests/support/deadline.ts";
import {
  authority,
  chainAuthority,
  chainedIdentity,
  clientIdentity,
  expiredAuthority,
  expiredIdentity,
  forgedIdentities,
  type Identity,
  oddAuthority,
  orphanedIdentity,
  rareAuthorities,
  rareIdentity,
  serverIdentity,
  untrustedIdentity,
  usurpedIdentity,
  version1Identity,
} from "../../../tests/support/certificates.ts";
import { timersLeftBy } from "../../../tests/support/timers_left.ts";
import { scriptedConnection } from "../../../tests/support/virtual/scripted_connection.ts";
import {
  type Connection,
  GoneBeforeHandshake,
  NetworkFailed,
  type TlsIdentity,
  type TlsOptions,
} from "../../ports/network.ts";
import { systemNetwork } from "../network/network.ts";
import { parsedCertificates } from "./certificates.ts";
import { selfSignedIdentity } from "./self_signed.ts";
import { pemOf } from "./x509/pem.ts";

const network = systemNetwork();

/** Whether this runtime can ask for client certificates; the oldest supported one cannot. */
const ignore = Deno.version.deno.startsWith("2.4.");

interface Sides {
  readonly server: Connection | Error;
  readonly client: Connection | Error;
}

/** Connects, sends a plain line from the server, then starts TLS on both sides. */
async function handshake(
  t: { server: TlsOptions; client: TlsOptions },
  run: (sides: Sides) => Promise<void>,
): Promise<void> {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const serverSide = async () => {
    const plain = (await listener.accept())!;
    await plain.write(new TextEncoder().encode("INFO {}\r\n"));
    return await network.secureServer(plain, { timeout: TEST_TIMEOUT, ...t.server });
  };
  const clientSide = async () => {
    const plain = await network.dial(listener.address, { timeout: TEST_TIMEOUT });
    const line = new Uint8Array(9);
    for (let at = 0; at < line.length;) at += await plain.read(line.subarray(at));
    assert.equal(new TextDecoder().decode(line), "INFO {}\r\n");
    return await network.secureClient(plain, { timeout: TEST_TIMEOUT, ...t.client });
  };
  const [server, client] = await Promise.all([serverSide().catch(asError), clientSide().catch(asError)]);
  try {
    await run({ server, client });
  } finally {
    for (const side of [server, client]) if (!(side instanceof Error)) side.close();
    listener.close();
  }
}

function asError(error: Error): Error {
  return error;
}

function connected(side: Connection | Error): Connection {
  if (side instanceof Error) throw side;
  return side;
}

const trusting: TlsOptions = { authorities: authority };

Deno.test({
  name: "a stream becomes TLS after plain bytes, and carries much both ways",
  ignore,
  fn: () =>
    handshake({ server: serverIdentity, client: trusting }, async (sides) => {
      const server = connected(sides.server);
      const client = connected(sides.client);
      const { version, cipher } = client.tls!;
      assert.deepEqual({ ...server.tls! }, { version, cipher });
      assert.match(server.tls!.version, /^TLSv1\.[23]$/);
      assert.deepEqual(server.remote, client.local);
      assert.deepEqual(server.local, client.remote);
      await Promise.all([
        transfer(server, client, 1_500_000),
        transfer(client, server, 1_500_000),
      ]);
      const reading = server.read(new Uint8Array(1));
      client.close();
      assert.equal(await reading.catch(() => 0), 0);
    }),
});

Deno.test({
  name: "with verify the server learns the client's names",
  ignore,
  fn: () =>
    handshake(
      {
        server: { ...serverIdentity, authorities: authority, verify: true },
        client: { ...trusting, ...clientIdentity },
      },
      async (sides) => {
        const server = connected(sides.server);
        await transfer(connected(sides.client), server, 10);
        assert.deepEqual(server.tls!.peer, {
          subject: "CN=client,OU=test",
          subjectParts: [[{ type: "OU", value: "test" }], [{ type: "CN", value: "client" }]],
          dnsNames: ["client.test"],
          emails: ["client@test.example"],
          uris: ["urn:client"],
          keyDigest: "4eba6adf562915bb110c2a432f3131756f038afab3f23c96ad7f5f7eff95edb5",
        });
      },
    ),
});

const refused: readonly [name: string, identity: Identity | Record<string, never>, reason: RegExp][] = [
  ["no certificate", {}, /the client has shown no certificate$/],
  ["a stranger's certificate", untrustedIdentity, /no authority in the CA file vouches for .*"CN=stranger"/],
  ["an expired certificate", expiredIdentity, /certificate "CN=odd" has expired on 2021-01-01T/],
  [
    "a certificate of an expired authority",
    orphanedIdentity,
    /the authority "CN=expired-authority" of .*"CN=odd" has expired/,
  ],
  ["a certificate of version 1", version1Identity, /certificate "CN=odd" is of X\.509 version 1/],
];
for (const [name, identity, reason] of refused) {
  Deno.test({
    name: `with verify the server refuses a client with ${name}`,
    ignore,
    fn: () =>
      handshake(
        {
          server: {
            ...serverIdentity,
            authorities: authority + oddAuthority + expiredAuthority,
            verify: true,
            refusal: new TextEncoder().encode("no"),
          },
          client: { ...trusting, ...identity },
        },
        async (sides) => {
          assert.ok(sides.server instanceof Error, "the server accepted");
          assert.equal(sides.server.name, "NetworkFailed");
          assert.match(sides.server.message, reason);
          // With TLS 1.3 the client learns of the refusal only after its own handshake.
          if (sides.client instanceof Error) return;
          const heard = new Uint8Array(2);
          const count = await sides.client.read(heard).catch(() => 0);
          if (count > 0) assert.equal(new TextDecoder().decode(heard), "no");
          assert.equal(await sides.client.read(heard).catch(() => 0), 0);
        },
      ),
  });
}

Deno.test({
  name: "the client refuses a server that its authorities do not know",
  ignore,
  fn: () =>
    handshake({ server: untrustedIdentity, client: trusting }, async (sides) => {
      assert.ok(sides.client instanceof Error);
      assert.equal(sides.client.name, "NetworkFailed");
      if (!(sides.server instanceof Error)) {
        assert.equal(await sides.server.read(new Uint8Array(1)).catch(() => 0), 0);
      }
    }),
});

Deno.test({
  name: "the client refuses a certificate for another name, unless told of that name, or not to verify",
  ignore,
  fn: async () => {
    await handshake(
      { server: serverIdentity, client: { ...trusting, serverName: "elsewhere.test" } },
      async (sides) => {
        assert.ok(sides.client instanceof Error);
      },
    );
    await handshake(
      {
        server: serverIdentity,
        client: { ...trusting, serverName: "elsewhere.test", otherName: "nowhere.test" },
      },
      async (sides) => {
        assert.match(String(sides.client), /elsewhere\.test/);
      },
    );
    await handshake(
      {
        server: serverIdentity,
        client: { ...trusting, serverName: "elsewhere.test", otherName: "127.0.0.1" },
      },
      async (sides) => {
        await transfer(connected(sides.client), connected(sides.server), 10);
      },
    );
    await handshake(
      { server: serverIdentity, client: { serverName: "elsewhere.test", verify: false } },
      async (sides) => {
        await transfer(connected(sides.client), connected(sides.server), 10);
      },
    );
  },
});

for (const verify of [false, true]) {
  Deno.test({
    name: `${verify ? "with" : "without"} verify: a client is held back while nobody reads, and nothing is lost`,
    ignore,
    fn: () =>
      handshake(
        {
          server: { ...serverIdentity, authorities: authority, verify },
          client: { ...trusting, ...clientIdentity },
        },
        (sides) => heldBack(connected(sides.client), connected(sides.server)),
      ),
  });
}

const accepted = async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  const [server, client] = await Promise.all([
    listener.accept(),
    network.dial(listener.address, { timeout: TEST_TIMEOUT }),
  ]);
  return { listener, server: server!, client };
};

Deno.test({
  name: "a handshake that the peer never starts ends by its time limit",
  fn: async () => {
    const { listener, server, client } = await accepted();
    await assert.rejects(network.secureServer(server, { ...serverIdentity, timeout: 50 }), {
      name: "NetworkFailed",
      code: "ETIMEDOUT",
    });
    assert.equal(await client.read(new Uint8Array(1)).catch(() => 0), 0);
    client.close();
    listener.close();
  },
});

Deno.test({
  name: "garbage instead of a handshake is refused",
  fn: async () => {
    const { listener, server, client } = await accepted();
    await client.write(new TextEncoder().encode("CONNECT {}\r\nPING\r\n"));
    await assert.rejects(network.secureServer(server, serverIdentity), { name: "NetworkFailed" });
    client.close();
    listener.close();
  },
});

Deno.test({
  name: "a peer that hangs up instead of a handshake is refused",
  fn: async () => {
    const { listener, server, client } = await accepted();
    client.close();
    await assert.rejects(network.secureServer(server, serverIdentity), ignore ? NetworkFailed : GoneBeforeHandshake);
    listener.close();
  },
});

for (const [name, server] of Object.entries(forgedIdentities)) {
  Deno.test(
    `the client refuses a forged certificate ${name}`,
    { ignore },
    () =>
      handshake({ server, client: { ...trusting, serverName: "localhost" } }, async (sides) => {
        assert.match(String(sides.client), /^NetworkFailed: .*(of X\.509 version 1|no trusted authority has signed)/);
      }),
  );
}

for (const signature of ["p521", "pss", "ed25519"] as const) {
  Deno.test(`the client accepts a certificate that is signed with ${signature}`, { ignore }, () =>
    handshake(
      { server: rareIdentity(signature), client: { authorities: rareAuthorities } },
      (sides) => transfer(connected(sides.client), connected(sides.server), 10),
    ));
}

Deno.test("peers with generated keys accept only the keys that they trust", { ignore }, async () => {
  const [a, b, c] = [selfSignedIdentity(), selfSignedIdentity(), selfSignedIdentity()];
  const side = (own: TlsIdentity, peer: TlsIdentity) => ({ ...own, verify: true, trustedKeys: [peer.keyDigest] });
  await handshake({ server: side(a, b), client: side(b, a) }, async (sides) => {
    await transfer(connected(sides.client), connected(sides.server), 10);
  });
  await handshake({ server: side(a, b), client: side(c, a) }, async (sides) => {
    assert.match(String(sides.server), /has another key$/);
  });
  await handshake({ server: side(c, b), client: side(b, a) }, async (sides) => {
    assert.ok(sides.client instanceof Error);
  });
});

async function transfer(from: Connection, to: Connection, size: number): Promise<void> {
  const sent = new Uint8Array(size);
  for (let i = 0; i < size; i++) sent[i] = (i * 7) % 253;
  const writing = (async () => {
    for (let at = 0; at < size; at += 100_000) await from.write(sent.subarray(at, at + 100_000));
  })();
  const received = new Uint8Array(size);
  for (let at = 0; at < size;) {
    const count = await to.read(received.subarray(at, at + 1000));
    assert.ok(count > 0, `ended after ${at} bytes`);
    at += count;
  }
  await writing;
  assert.deepEqual(received, sent);
}

async function heldBack(from: Connection, to: Connection): Promise<void> {
  const chunk = new Uint8Array(500_000).fill(7);
  let writing = Promise.resolve();
  let written = 0;
  for (let held = false; !held;) {
    writing = from.write(chunk);
    written += chunk.length;
    assert.ok(written < 64_000_000, "everything is taken in");
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<boolean>((resolve) => timer = setTimeout(() => resolve(true), 200));
    held = await Promise.race([writing.then(() => false), late]);
    clearTimeout(timer);
  }
  const buffer = new Uint8Array(65_536);
  for (let received = 0; received < written;) {
    const count = await to.read(buffer);
    assert.ok(count > 0, `ended after ${received} of ${written} bytes`);
    assert.ok(buffer.subarray(0, count).every((byte) => byte === 7));
    received += count;
  }
  await writing;
}

Deno.test("the client refuses a server of an expired authority", () =>
  handshake(
    { server: orphanedIdentity, client: { authorities: expiredAuthority, serverName: "localhost" } },
    (sides) => {
      assert.ok(sides.client instanceof NetworkFailed);
      return Promise.resolve();
    },
  ));

Deno.test({
  name: "an expired authority in the file does not affect the certificates of the others",
  ignore,
  fn: () => {
    const authorities = expiredAuthority + authority;
    return handshake(
      {
        server: { ...serverIdentity, authorities, verify: true },
        client: { ...trusting, ...clientIdentity, authorities },
      },
      (sides) => transfer(connected(sides.client), connected(sides.server), 10),
    );
  },
});

Deno.test({
  name: "the client says that a refused certificate has expired",
  ignore,
  fn: () =>
    handshake({ server: expiredIdentity, client: { ...trusting, authorities: oddAuthority } }, (sides) => {
      assert.match(String(sides.client), /the server's certificate "CN=odd" has expired on 2021/);
      return Promise.resolve();
    }),
});

Deno.test(
  "a trusted certificate that is no authority admits its holder, and nothing that it signs",
  { ignore },
  async () => {
    const authorities = serverIdentity.certificate;
    const side = (identity: Identity) => ({ ...identity, authorities, verify: true });
    await handshake({ server: side(serverIdentity), client: side(serverIdentity) }, async (sides) => {
      await transfer(connected(sides.client), connected(sides.server), 10);
      assert.equal(connected(sides.server).tls!.isTrustedBy!(authority), true);
      assert.equal(connected(sides.server).tls!.isTrustedBy!(oddAuthority), false);
    });
    await handshake({ server: side(serverIdentity), client: side(usurpedIdentity) }, async (sides) => {
      assert.match(String(sides.server), /"CN=server,OU=test" of the client's .* lacks CA:TRUE/);
    });
    await handshake({ server: usurpedIdentity, client: { authorities } }, async (sides) => {
      assert.match(String(sides.client), /"CN=server,OU=test" of the server's .* lacks CA:TRUE/);
    });
  },
);

Deno.test("each side reports the peer's verified path, or else its certificate", { ignore }, () => {
  const pems = (text: string) => parsedCertificates(text).map(pemOf);
  const server = { ...serverIdentity, authorities: chainAuthority, verify: true };
  return handshake({ server, client: { ...chainedIdentity, verify: false } }, async (sides) => {
    assert.deepEqual(connected(sides.server).tls!.chain!(), pems(chainedIdentity.certificate + chainAuthority));
    assert.deepEqual(connected(sides.client).tls!.chain!(), pems(serverIdentity.certificate));
  });
});

Deno.test("the server presents the certificate for the name that the client asks for", { ignore }, () => {
  const server = { ...clientIdentity, otherCertificates: [serverIdentity] };
  return handshake({ server, client: { ...trusting, serverName: "localhost" } }, async (sides) => {
    assert.equal(connected(sides.client).tls!.peer!.subject, "CN=server,OU=test");
  });
});

Deno.test("a refused client gets the refusal, and its connection is closed", { ignore }, async () => {
  const { listener, server, client } = await accepted();
  const written: number[] = [];
  const write = server.write.bind(server);
  server.write = (bytes) => (written.push(bytes.length), write(bytes));
  const options = { ...serverIdentity, verify: true, refusal: new Uint8Array(5_000), timeout: TEST_TIMEOUT };
  await Promise.all([
    assert.rejects(network.secureServer(server, options), /has shown no certificate/),
    network.secureClient(client, { ...trusting, timeout: TEST_TIMEOUT }).then((secured) => secured.close(), () => {}),
  ]);
  assert.ok(written.some((length) => length > 5_000));
  await assert.rejects(write(new Uint8Array(1)));
  listener.close();
});

Deno.test("a session that the port would refuse is not resumed", { ignore }, async () => {
  const listener = await network.listen({ host: "127.0.0.1", port: 0 });
  // This client keeps its sessions.
  const { certificate: cert, key } = clientIdentity;
  using client = Deno.createHttpClient({ caCerts: [authority], cert, key, poolMaxIdlePerHost: 0 });
  /** Returns the server's version or its error. */
  const connect = async (options: TlsOptions) => {
    const fetched = fetch(`https://127.0.0.1:${listener.address.port}`, { client }).catch(() => {});
    const all = { ...serverIdentity, verify: true, timeout: TEST_TIMEOUT, ...options };
    const server = await network.secureServer((await listener.accept())!, all).catch(asError);
    if (!(server instanceof Error)) {
      await server.read(new Uint8Array(1_000));
      await server.write(new TextEncoder().encode("HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n"));
      await server.close();
    }
    await fetched;
    return server instanceof Error ? server.message : server.tls!.version;
  };
  assert.deepEqual([await connect(trusting), await connect(trusting)], ["TLSv1.3", "TLSv1.3"]);
  const changed = { authorities: oddAuthority };
  assert.match(await connect({ ...changed, needsTls13: true }), /earlier session cannot be resumed: no authority/);
  assert.equal(await connect(trusting), "TLSv1.3");
  assert.match(await connect(changed), /^TLS handshake error: no authority/);
  listener.close();
});

Deno.test("a client that leaves before its handshake gets no alert, and is closed", { ignore }, async () => {
  const raw = scriptedConnection();
  await assert.rejects(network.secureServer(raw, { ...serverIdentity, verify: true }), GoneBeforeHandshake);
  assert.deepEqual([raw.written, raw.isClosed], [[], true]);
});

Deno.test("a refused client is closed whether it leaves or stays, and no timer is left", { ignore }, async () => {
  for (const leaves of [true, false]) {
    const { listener, server, client } = await accepted();
    const refuse = () =>
      Promise.all([
        assert.rejects(network.secureServer(server, { ...serverIdentity, verify: true, timeout: TEST_TIMEOUT })),
        network.secureClient(client, { ...trusting, timeout: TEST_TIMEOUT }).then(() => leaves && client.close()),
      ]);
    assert.deepEqual(await timersLeftBy(refuse), []);
    await assert.rejects(server.write(new Uint8Array(1)));
    client.close();
    listener.close();
  }
});

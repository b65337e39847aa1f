/** Which account of the embedded NATS server streaming is configured to run in, and which users can reach it. */
import assert from "node:assert/strict";
import { certificatePath } from "../../support/certificates.ts";
import { makeUserKey } from "../../support/nats/nats_credentials.ts";
import { quietConnect, RawNatsClient } from "../../support/nats/raw_nats_client.ts";
import { RecordingLog } from "../../support/recording_log.ts";
import { effectiveOptions, type Options } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import { embeddedNats } from "../../../src/compose/plugins/embedded_nats.ts";
import type { Nats, System } from "../../../src/compose/registry.ts";
import {
  systemClock,
  systemFiles,
  systemNetwork,
  systemPasswordHasher,
  systemRandom,
} from "../../../src/system/mod.ts";

const passwords = systemPasswordHasher();
addEventListener("unload", () => passwords.close());

const ACCOUNTS = "accounts { A { users: [{ user: a, password: a }] }, B { users: [{ user: b, password: b }] } }";

function optionsFrom(text: string): Options {
  const io = { read: (path: string) => path === "x.conf" ? text : Deno.readTextFileSync(path), env: () => undefined };
  const parsed = parseCommandLine(["-a", "127.0.0.1", "-p", "-1", "-cid", "x", "-c", "x.conf"], io);
  assert.equal(parsed.kind, "run", `the file is refused: ${text}`);
  return effectiveOptions((parsed as { options: Options }).options, () => undefined);
}

interface Fixture {
  readonly nats: Nats;
  /** The streaming server's log. */
  readonly log: RecordingLog;
  /** Returns the users that can reach streaming. The empty name is an anonymous client. */
  whoReaches(...users: string[]): Promise<string[]>;
}

/** Starts NATS from this configuration, with a bus that replies to streaming discovery requests. */
async function withNats(text: string, test: (fixture: Fixture) => Promise<void>): Promise<void> {
  const log = new RecordingLog();
  const system = {
    clock: systemClock(),
    random: systemRandom(),
    files: systemFiles(),
    network: systemNetwork(),
    passwords,
    log,
    natsLog: new RecordingLog(),
  } as Partial<System> as System;
  const nats = await embeddedNats.start(optionsFrom(text), system);
  nats.greetClients!();
  try {
    const bus = await nats.connect("general");
    bus.subscribe("_STAN.discover.x", (request) => {
      bus.publish(request.buffer.slice(request.replyStart, request.replyEnd), new TextEncoder().encode("here"));
    });
    await test({ nats, log, whoReaches: (...users) => whoReaches(nats.url, users) });
  } finally {
    await nats.close();
  }
}

async function whoReaches(url: string, users: readonly string[]): Promise<string[]> {
  const reached: string[] = [];
  for (const user of users) {
    const client = await RawNatsClient.connect(Number(new URL(url).port));
    const login = user === "" ? {} : { user, pass: user };
    const response = await client.ask(quietConnect(login) + "SUB in 1\r\nPUB _STAN.discover.x in 0\r\n\r\n");
    if (response.includes("here")) reached.push(user);
    await client.close();
  }
  return reached;
}

Deno.test("streaming runs in the account of its configured user", async () => {
  await withNats(`${ACCOUNTS}\nstreaming { username: a, password: a }`, async ({ nats, log, whoReaches }) => {
    const page = JSON.parse(nats.page("/connz", new URLSearchParams({ auth: "1" }))!.body);
    assert.deepEqual(
      page.connections.map((row: Record<string, string>) => [row["name"], row["authorized_user"], row["account"]]),
      ["general", "send", "acks", "hb"].map((role) => [`_NSS-x-${role}`, "a", "A"]),
    );
    assert.deepEqual(await whoReaches("", "a", "b"), ["a"]);
    assert.deepEqual(log.lines, []);
  });
});

Deno.test("streaming runs in the account of no_auth_user by default", async () => {
  await withNats(`${ACCOUNTS}\nno_auth_user: b`, async ({ whoReaches }) => {
    assert.deepEqual(await whoReaches("", "a", "b"), ["", "b"]);
  });
});

Deno.test("streaming runs in the account that has JetStream by default", async () => {
  const accounts = ACCOUNTS.replace("B {", "B { jetstream: enabled, ");
  await withNats(`${accounts}\nno_auth_user: a\njetstream: enabled`, async ({ nats, whoReaches }) => {
    assert.deepEqual([nats.account, nats.obstacleToJetStream], ["B", undefined]);
    assert.deepEqual(await whoReaches("", "a", "b"), ["b"]);
  });
  const told = "no_auth_user: b\njetstream: enabled\nstreaming { username: a, password: a }";
  await withNats(`${accounts}\n${told}`, async ({ nats }) => {
    assert.equal(nats.account, "A");
    assert.match(nats.obstacleToJetStream!, /does not have "jetstream: enabled"/);
  });
});

Deno.test("streaming needs no login of its own within the process", async () => {
  for (const text of ["users: [{ user: a, password: a }]", "user: a, password: a"]) {
    await withNats(`authorization { ${text} }`, async ({ log, whoReaches }) => {
      assert.deepEqual(await whoReaches("", "a"), ["a"]);
      assert.deepEqual(log.lines, []);
    });
  }
  await withNats(`system_account: A\n${ACCOUNTS}`, async ({ log, whoReaches }) => {
    assert.deepEqual(await whoReaches("", "a", "b"), ["b"]);
    assert.deepEqual(log.lines, []);
  });
  await withNats(ACCOUNTS, async ({ log, whoReaches }) => {
    assert.deepEqual(await whoReaches("", "a", "b"), ["a"]);
    assert.match(
      log.lines.join(),
      /^WRN Streaming serves account "A" only, not B: choose by "username" in "streaming"$/,
    );
  });
  const wrong = "authorization { users: [{ user: a, password: a }] }\nstreaming { username: a, password: b }";
  await assert.rejects(withNats(wrong, () => assert.fail("started")), { message: "nats: Authorization Violation" });
});

Deno.test("streaming runs in the account of its nkey", async () => {
  const { seed, publicKey: nkey } = makeUserKey();
  const file = await Deno.makeTempFile();
  await Deno.writeTextFile(file, seed);
  const users = `[{ nkey: ${nkey} }, { user: c, password: c }]`;
  const text = `accounts { C { users: ${users} }, B { users: [{ user: b, password: b }] } }`;
  await withNats(`${text}\nstreaming { nkey_seed_file: "${file}" }`, async ({ whoReaches }) => {
    assert.deepEqual(await whoReaches("b", "c"), ["c"]);
  });
  const other = `${ACCOUNTS}\nstreaming { nkey_seed_file: "${file}" }`;
  await assert.rejects(withNats(other, () => assert.fail("started")), { message: "nats: Authorization Violation" });
  await Deno.remove(file);
});

Deno.test("streaming runs in the account of the user that its client certificate names", async () => {
  const files = ["server.pem", "server.key", "authority.pem", "client.pem", "client.key"].map(certificatePath);
  const [certificate, key, authority, ownCertificate, ownKey] = files;
  const users = 'C { users: [{ user: "client.test" }] }, B { users: [{ user: b, password: b }] }';
  const tls = `cert_file: "${certificate}", key_file: "${key}", ca_file: "${authority}", verify_and_map: true`;
  const own = `secure: true, tls { client_cert: "${ownCertificate}", client_key: "${ownKey}" }`;
  await withNats(`accounts { ${users} }\ntls { ${tls} }\nstreaming { ${own} }`, async ({ nats }) => {
    const page = JSON.parse(nats.page("/connz", new URLSearchParams({ auth: "1" }))!.body);
    const { authorized_user, account } = page.connections[0];
    assert.deepEqual([authorized_user, account], ["client.test", "C"]);
  });
});

Deno.test("streaming runs in the global account if accounts have no users, or if its user is in none", async () => {
  await withNats("accounts [A, B]", async ({ whoReaches }) => assert.deepEqual(await whoReaches(""), [""]));
  const global = "authorization { users: [{ user: g, password: g }] }\nstreaming { username: g, password: g }";
  await withNats(`${ACCOUNTS}\n${global}`, async ({ whoReaches }) => {
    assert.deepEqual(await whoReaches("a", "b", "g"), ["g"]);
  });
});

Deno.test("streaming follows a reload into another account, and stays in its account if the login fails", async () => {
  const as = (user: string, password = user) => `${ACCOUNTS}\nstreaming { username: ${user}, password: ${password} }`;
  await withNats(as("a"), async ({ nats, log, whoReaches }) => {
    await nats.reload(optionsFrom(as("b")));
    assert.deepEqual(await whoReaches("a", "b"), ["b"]);
    assert.deepEqual(log.lines, []);
    await nats.reload(optionsFrom(as("a", "wrong")));
    assert.deepEqual(await whoReaches("a", "b"), ["b"]);
    assert.match(log.lines.join(), /Reload: nats: Authorization Violation: streaming stays in account "B"/);
  });
});

Deno.test("streaming warns at start-up if no user can reach it", async () => {
  const user = '{ user: a, password: a, permissions: { publish: "foo" } }';
  const text = `authorization { users: [${user}] }\nstreaming { username: a, password: a }`;
  await withNats(text, async ({ log, whoReaches }) => {
    assert.deepEqual(await whoReaches("a"), []);
    assert.match(log.lines.join(), /No client can connect: no user of account "\$G" may publish to "_STAN.discover.x"/);
  });
});

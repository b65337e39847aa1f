/** Clients with generated certificates log in here and at nats-server, and must be the same users. */
import assert from "node:assert/strict";
import { systemNetwork } from "../../../src/system/mod.ts";
import { certificatePath } from "../../support/certificates.ts";
import { TEST_TIMEOUT } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";
import { rounds } from "../../support/series.ts";
import { findOracle } from "../servers.ts";
import { generate, go, SEED } from "./generator.ts";

const network = systemNetwork();
const oracle = findOracle();

/** Returns the user that a certificate logs in as, or `undefined`. */
async function userAt(url: string, certificate: string, key: string): Promise<string | undefined> {
  const timeout = TEST_TIMEOUT;
  const plain = await network.dial({ host: "127.0.0.1", port: Number(new URL(url).port) }, { timeout });
  const connection = await network.secureClient(plain, { certificate, key, verify: false, timeout });
  try {
    await connection.write(new TextEncoder().encode("CONNECT {}\r\nSUB r 1\r\nPUB $SYS.REQ.USER.INFO r 0\r\n\r\n"));
    const decoder = new TextDecoder(), buffer = new Uint8Array(4_096);
    for (let text = "";;) {
      const count = await connection.read(buffer);
      assert.ok(count > 0, text);
      text += decoder.decode(buffer.subarray(0, count), { stream: true });
      if (text.includes("Authorization Violation")) return undefined;
      const reply = /^MSG r .*\r\n(.*)\r\n/m.exec(text)?.[1];
      if (reply !== undefined) return JSON.parse(reply).data.user;
    }
  } finally {
    await connection.close();
  }
}

/** The number of attributes in a name. */
function sizeOf(name: string | undefined): number {
  return name?.match(/(?:\\.|[^,+\\])+/g)?.length ?? 0;
}

scenario("certificates map to the users of nats-server", async (fixture) => {
  const { subjects, authority, key } = await generate(fixture, "subjects", rounds(150, 1_000));
  const users = subjects.flatMap(({ users }) => users).map((user) => `{ user: '${user}' }`);
  Deno.writeTextFileSync(`${fixture.folder}/ca.pem`, authority);
  Deno.writeTextFileSync(
    `${fixture.folder}/server.conf`,
    `listen: "127.0.0.1:-1"
    tls {
      cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}", ca_file: ca.pem
      verify_and_map: true, handshake_first: true, timeout: 60
    }
    authorization { timeout: 60, users: [${users.join("\n")}] }`,
  );
  const [ourUrl, theirUrl] = await Promise.all(
    [{}, { command: [oracle!] }].map((options) => fixture.launch(["-c", "server.conf"], options).natsUrl()),
  ) as [string, string];
  const tally = { mapped: 0, refused: 0, "only here": 0, "a fuller name": 0, "a scheme in upper case": 0 };
  const mismatches: string[] = [];
  for (const [index, { subject, certificate, users }] of subjects.entries()) {
    const [ours, theirs] = await Promise.all([ourUrl, theirUrl].map((url) => userAt(url, certificate, key)));
    if (ours === theirs) tally[ours === undefined ? "refused" : "mapped"]++;
    else if (sizeOf(ours) > sizeOf(theirs) && fitsAsIn160(ours!, certificate)) {
      tally[theirs === undefined ? "only here" : "a fuller name"]++;
    } else if (ours?.startsWith("URN:")) tally["a scheme in upper case"]++;
    else {mismatches.push(
        `subject ${index}, ${subject}, users ${JSON.stringify(users)}: ours ${ours}, theirs ${theirs}`,
      );}
    const released = users.find((user) => fitsAsIn160(user, certificate));
    if (released !== undefined && ours === undefined) mismatches.push(`subject ${index}: 1.6.0 accepted ${released}`);
  }
  console.log(`seed ${SEED}, ${subjects.length} subjects: ${JSON.stringify(tally)}`);
  for (const mismatch of mismatches) console.log(mismatch);
  assert.equal(mismatches.length, 0);
  assert.ok(tally.mapped > subjects.length / 3 && tally.refused > 0, "the generator is one-sided");
}, { ignore: !go || !oracle });

/** Release 1.6.0 accepted all attributes of the subject, or all common ones, in any order. */
function fitsAsIn160(name: string, certificate: string): boolean {
  const { subject, shortSubject = subject } = network.certificates(certificate)[0]!;
  const sorted = (text: string) =>
    String(
      text.match(/(?:\\.|[^,+\\])+/g)?.map((part) => part.trim().replace(/^[^=]*/, (type) => type.toUpperCase()))
        .sort(),
    );
  return [subject, shortSubject].some((each) => sorted(each) === sorted(name));
}

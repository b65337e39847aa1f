import assert from "node:assert/strict";
import { PBKDF2_HASH, SHA512_HASH } from "../../../tests/support/mqtt/mosquitto_hashes.ts";
import { certificatePath } from "../../../tests/support/certificates.ts";
import { reloadOptions } from "../reload.ts";
import { checkStart } from "../start_checks.ts";
import { parseCommandLine } from "../with_files.ts";

const ARGS = ["-js", "-c", "x.conf"];
const TLS = `tls { cert_file: "${certificatePath("server.pem")}", key_file: "${certificatePath("server.key")}" }`;
const ARGON = "$argon2id$v=19$m=47104,t=1,p=1$c2FsdHNhbHQ$ZGlnZXN0ZGlnZXN0ZGlnZXN0";

const ioOf = (text: string, file = "") => ({
  read: (path: string) => path === "x.conf" ? text : path === "f" ? file : Deno.readTextFileSync(path),
  env: () => undefined,
});

function optionsOf(text: string, file = "") {
  const parsed = parseCommandLine(ARGS, ioOf(text, file));
  assert.ok(parsed.kind === "run", parsed.kind === "exit" ? parsed.stderr : "");
  return parsed.options;
}

function problemOf(text: string, file = ""): string {
  const parsed = parseCommandLine(ARGS, ioOf(text, file));
  return parsed.kind === "run" ? checkStart(parsed.options)?.hint ?? parsed.stderr : JSON.stringify(parsed);
}

const block = (settings: string) => `mqtt { port: 1883, ${settings} }\n`;

Deno.test("a password file has comments, blank lines, both formats and any line ends", () => {
  const { nats } = optionsOf(block("password_file: f"), `# devices\r\n\r\na b:${PBKDF2_HASH}\r\nold:${SHA512_HASH}`);
  assert.deepEqual(nats.mqtt?.passwords, [{ user: "a b", password: PBKDF2_HASH }, {
    user: "old",
    password: SHA512_HASH,
  }]);
});

Deno.test("unusable credentials are refused by their place, and no secret is shown", () => {
  const [passwords, access] = [block("password_file: f"), block("acl_file: f")];
  const two = "accounts { A { jetstream: enabled }, B { jetstream: enabled } }";
  const cases: readonly (readonly [text: string, file: string, problem: RegExp])[] = [
    [passwords, "\na:s3cret", /f:2: the password of .*a.* is not a hash: .*mosquitto_passwd -U/],
    [passwords, `a:${ARGON}`, /f:1: .* unsupported hash \(\$argon2id\$\)/],
    [passwords, `a:${PBKDF2_HASH.slice(0, -8)}`, /f:1: .* damaged/],
    [passwords, `a:${PBKDF2_HASH}\na:${SHA512_HASH}`, /f:2: .* twice/],
    [passwords, "s3cret", /f:1: the line is ignored/],
    [block("password_file: missing"), "", /error reading .*password_file.*missing/],
    [`${passwords}authorization { users: [{ user: a, password: p }] }`, `a:${PBKDF2_HASH}`, /"a" is also in "users"/],
    [block("password_file: f, authorization { token: t }"), "", /cannot be combined with a user or token/],
    [passwords + two, "", /name it as "account"/],
    [block("password_file: f, account: B") + two, "", /^$/],
    [block("password_file: f, account: C") + two, "", /"C" is not a configured account/],
    [block("account: B") + two, "", /applies only with/],
    [access, "user a\ntopic reed a", /f:2: invalid access/],
    [access, "topic read a/#/b", /f:1: invalid topic filter/],
    [access, "pattern", /f:1: invalid topic filter/],
    [access, "users a", /f:1: expected/],
    [block("tls_listen: 8883"), "", /tls_listen needs a "tls" block/],
    [block(`use_identity_as_username: true, ${TLS}`), "", /needs "verify: true" and "ca_file"/],
    [`authorization { users: [{ user: a, password: "${ARGON}" }] }`, "", /password of the user "a" is a damaged or/],
    [block(`authorization { token: "${ARGON}" }`), "", /token of "mqtt" is a damaged or/],
    ['authorization { user: a, password: "$6$ecret" }', "", /^$/],
  ];
  for (const [text, file, expected] of cases) {
    const problem = problemOf(text, file);
    assert.match(problem, expected);
    assert.doesNotMatch(problem, /s3cret|c2FsdHNhbHQ/);
  }
});

Deno.test("the default timeouts allow for a slow device, and tls_listen alone is the only port", () => {
  const { mqtt, webSocket } = optionsOf(`mqtt { tls_listen: 8883, ${TLS} }\nwebsocket { port: 8080, ${TLS} }`).nats;
  assert.deepEqual([mqtt?.port, mqtt?.tlsListen], [8883, undefined]);
  assert.deepEqual([mqtt?.tls?.timeout, webSocket.tls?.timeout, mqtt?.authTimeout], [30, 30, 10]);
  assert.equal(optionsOf(`${block("")}authorization { timeout: 3 }`).nats.mqtt?.authTimeout, 0);
});

Deno.test("a reload is refused for a damaged file or a moved TLS port", () => {
  const text = block(`password_file: f, tls_listen: 8883, ${TLS}`);
  const before = optionsOf(text);
  assert.match(JSON.stringify(reloadOptions(ARGS, before, ioOf(text, "a:plain"))), /refused.*not a hash/);
  assert.match(JSON.stringify(reloadOptions(ARGS, before, ioOf(text.replace("8883", "8884")))), /refused.*tls_listen/);
});

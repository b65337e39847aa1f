import assert from "node:assert/strict";
import { parseCommandLine } from "./with_files.ts";
import { reloadOptions } from "./reload.ts";

const ioOf = (text: string) => ({
  read: (path: string) => path === "x.conf" ? text : "",
  env: () => undefined,
  startsNothing: true as const,
});

/** Returns what a start logs as errors, or the text that it is refused with. */
function errorsOf(text: string, args = ["-c", "x.conf"]): string {
  const parsed = parseCommandLine(args, ioOf(text));
  if (parsed.kind === "exit") return `refused: ${parsed.stderr}`;
  assert.ok(parsed.kind === "run");
  return (parsed.options.process.securityErrors ?? []).join("\n");
}

const TLS = "tls { cert_file: c, key_file: k, ca_file: a, verify: true, verify_and_map: true }";
const RULES = '{ publish: { allow: ["a"], deny: ["b"] }, subscribe: { allow: ["a"], deny: ["b"] } }';
const FILES = [
  `authorization { default_permissions: ${RULES}, users: [{ user: u, password: p, permissions: ${RULES} }] }\n${TLS}`,
  "authorization { token: t }\nencrypt: true\nencryption_key: k",
  `accounts { A { users: [{ user: u, password: p, permissions: ${RULES}, allowed_connection_types: [STANDARD] }] }
     B { exports: [{ stream: s, accounts: [A] }] } }\nno_auth_user: u\nsystem_account: B`,
  `cluster { port: 6222, authorization { user: u, password: p }, permissions: ${RULES}, ${TLS} }\nstreaming { id: a }`,
  `leafnodes { port: 7422, authorization { users: [{ user: u, password: p }] }, ${TLS}
     remotes: [{ url: "nats://h:1", credentials: c, deny_exports: [a], ${TLS} }] }`,
  `websocket { port: 80, same_origin: true, allowed_origins: ["http://a"], authorization { token: t }, ${TLS} }`,
  "jetstream { encryption_key: k, cipher: aes }",
  `streaming { encrypt: true, encryption_key: k, secure: true, administration: false, username: u, password: p
     tls { client_cert: c, client_key: k, client_ca: a }, cluster { secret: s }, store: file, dir: d }`,
];
const HARMLESS = ["port", "id", "store", "dir"];

Deno.test("a typo in a security key, or in a block around it, is an error at any depth and fails -t", () => {
  for (const file of FILES) {
    assert.equal(errorsOf(file, ["-t", "-c", "x.conf"]), "", file);
    for (const { 1: key = "", index } of file.matchAll(/(?<![\w"/])([a-z_]+)(?=:| \{)/g)) {
      if (HARMLESS.includes(key) || file.includes("streaming { id") && key === "streaming") continue;
      for (const typo of [key.slice(1), `${key}x`, key[0]! + key[2] + key[1] + key.slice(3)]) {
        if (typo === key) continue;
        const text = file.slice(0, index) + typo + file.slice(index + key.length);
        assert.notEqual(errorsOf(text), "", text);
        assert.match(errorsOf(text, ["-t", "-c", "x.conf"]), /^refused/, text);
      }
    }
  }
});

Deno.test("the error names the position and the intended key, and shows no value", () => {
  const text = "port: 1\nauthorisation { token: s3cret }";
  const parsed = parseCommandLine(["-c", "x.conf"], ioOf(text));
  assert.ok(parsed.kind === "run");
  assert.deepEqual(parsed.options.process.securityErrors, [
    'x.conf:2:1: security setting is ignored: "authorisation" is unknown; did you mean "authorization"?',
  ]);
  assert.match(errorsOf(text, ["-c", "x.conf", "-sc", "other.conf"]), /did you mean/);
  assert.match(errorsOf(text, ["-sc", "x.conf"]), /^x.conf:2:1/);
});

Deno.test("a security key in the wrong block is an error", () => {
  assert.match(errorsOf("encrypt: true\nstreaming {}"), /"encrypt" has no effect at this place/);
  assert.match(errorsOf("streaming { authorization { token: t } }"), /"authorization" has no effect at this place/);
  assert.match(errorsOf("security { users: [] }"), /"security" is unknown or misplaced, and contains "users"/);
  assert.match(errorsOf("ssl { }"), /did you mean "tls"/);
});

Deno.test("variables, account names, channel names and other unknown keys are not errors", () => {
  const files = [
    "passwd: p\nauthorization { user: u, password: $passwd }",
    "PASSWORD: p\nADMIN: { user: u, password: p }",
    "accounts { token {}, user {} }",
    "streaming { store_limits { channels { users {}, tokens {} } } }",
    "colour: blue\nstreaming { ttl: 1 }",
  ];
  for (const file of files) assert.equal(errorsOf(file, ["-t", "-c", "x.conf"]), "", file);
});

Deno.test("a reload that would drop a security setting because of a typo is refused", () => {
  const args = ["-c", "x.conf"];
  const optionsOf = (text: string) => {
    const parsed = parseCommandLine(args, ioOf(text));
    assert.ok(parsed.kind === "run");
    return parsed.options;
  };
  const [right, wrong] = ["authorization { token: t }", "authorisation { token: t }"];
  const refused = reloadOptions(args, optionsOf(right), ioOf(wrong));
  assert.ok(refused.kind === "refused" && refused.line.includes("did you mean"));
  assert.equal(reloadOptions(args, optionsOf(wrong), ioOf(`port: 4222\n${wrong}`)).kind, "applied");
  const corrected = reloadOptions(args, optionsOf(wrong), ioOf(right));
  assert.ok(corrected.kind === "applied");
  assert.equal(corrected.options.process.securityErrors, undefined);
});

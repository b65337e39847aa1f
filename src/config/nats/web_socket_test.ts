import assert from "node:assert/strict";
import type { CommandLineResult } from "../command_line.ts";
import { parseCommandLine } from "../with_files.ts";
import { defaultOptions } from "../defaults.ts";
import { effectiveOptions } from "../effective_options.ts";
import type { NatsWebSocketOptions } from "../nats_options.ts";
import type { Options } from "../options.ts";
import { diffForReload } from "../reload.ts";
import { checkStart } from "../start_checks.ts";

function parsed(text: string): CommandLineResult {
  return parseCommandLine(["-c", "x.conf"], { read: () => text, env: () => undefined });
}

/** Returns the options of a valid file. */
function read(text: string): Options {
  const result = parsed(text);
  assert.ok(result.kind === "run", text);
  return effectiveOptions(result.options, () => undefined);
}

function block(text: string): NatsWebSocketOptions {
  return read(`websocket { ${text} }`).nats.webSocket;
}

/** Returns the error for a file that is refused, or with which the server does not start. */
function complaint(text: string): string {
  const result = parsed(text);
  if (result.kind === "exit") return result.stderr;
  const refusal = checkStart(read(text));
  return refusal?.hint ?? refusal?.line ?? "";
}

const off = defaultOptions().nats.webSocket;

Deno.test("websocket: all keys, by any of their names", () => {
  const text = `listen: "127.0.0.1:8080", advertise: "a.test:443", no_tls: true, same_origin: true, compress: true
    origins: ["https://a.test", "http://b.test:8080/"], handshake_timeout: "1.5s", no_auth_user: ""
    authentication { username: u, pass: p, timeout: 3 }
    jwt_cookie: "", user_cookie: a, pass_cookie: b, token_cookie: c`;
  assert.deepEqual(block(text), {
    ...{ ...off, host: "127.0.0.1", port: 8080, advertise: "a.test:443", noTls: true, sameOrigin: true },
    ...{ compression: true, allowedOrigins: ["https://a.test", "http://b.test:8080/"], handshakeTimeout: 1_500 },
    ...{ user: "u", password: "p", authTimeout: 3, userCookie: "a", passwordCookie: "b", tokenCookie: "c" },
  });
  assert.deepEqual(
    block(`port: 1, no_tls: true, handshake_timeout: 2, origin: "https://a.test", authorization {token: t}`),
    {
      ...{
        ...off,
        host: "0.0.0.0",
        port: 1,
        noTls: true,
        handshakeTimeout: 2_000,
        allowedOrigins: ["https://a.test"],
        token: "t",
      },
    },
  );
});

Deno.test("websocket: off when it is absent, false, or has no port", () => {
  for (
    const text of ["debug: false", "websocket: false", "ws: false", "websocket {}", "websocket { compression: true }"]
  ) {
    assert.equal(read(text).nats.webSocket.port, 0, text);
  }
});

const mistakes: readonly [text: string, problem: RegExp][] = [
  ["websocket: 8080", /Expected websocket to be a map, got int64/],
  [
    "websocket { port: 1, no_tls: true, jwt_cookie: a }",
    /^trusted operators or trusted keys configuration is required for JWT authentication via cookie "a"$/,
  ],
  ["websocket { port: 1, path: a }", /unknown field "path"/],
  ["websocket { port: 1, no_tls: 1 }", /int64, not bool/],
  ["websocket { port: 1, handshake_timeout: soon }", /error parsing handshake timeout: time: invalid duration/],
  ["websocket { port: 1, allowed_origins: [a.test] }", /allowed origin "a\.test": write https:\/\/host/],
  ["websocket { port: 1, allowed_origins: ['https://a.test/shop'] }", /unable to parse allowed origin/],
  ["websocket { port: 1, authorization { users: [] } }", /unknown field "users"/],
  ["websocket { port: 1 }", /websocket requires TLS configuration: add "tls" to it, or "no_tls: true"/],
  ["websocket { port: 1, no_tls: true, no_auth_user: a }", /websocket no_auth_user: "a" is not one of the users/],
  [
    "authorization { users: [{ user: a, password: b }] }, websocket { port: 1, no_tls: true, authorization { token: t } }",
    /websocket authentication token not compatible with presence of users\/nkeys/,
  ],
];

for (const [text, problem] of mistakes) {
  Deno.test(`websocket: a mistake is told: ${text}`, () => assert.match(complaint(text), problem));
}

Deno.test("websocket: a reload changes everything except the address", () => {
  const options = (changes: Partial<NatsWebSocketOptions>) => {
    const all = defaultOptions();
    Object.assign(all.nats.webSocket, { port: 8080, noTls: true }, changes);
    return effectiveOptions(all, () => undefined);
  };
  const reload = (changes: Partial<NatsWebSocketOptions>) => diffForReload(options({}), options(changes));
  const refused = "STREAM: Reload: config reload not supported for websocket";
  assert.deepEqual(reload({ port: 0 }), { kind: "refused", line: `${refused} port: old=8080, new=0` });
  assert.deepEqual(reload({ host: "::1" }), { kind: "refused", line: `${refused} host: old=0.0.0.0, new=::1` });
  const applied = reload({ allowedOrigins: ["https://a.test"] });
  assert.ok(applied.kind === "applied" && applied.lines.includes("Reloaded: websocket"));
});

Deno.test("websocket: a header that would break the handshake is left out with a warning", () => {
  for (const header of ["Upgrade: h2", "sec-websocket-accept: a", '"a b": c', 'A: "b\\r\\nC: d"', "A: 1"]) {
    const result = parsed(`websocket { headers { Good: "a; b", ${header} } }`);
    assert.ok(result.kind === "run", header);
    assert.deepEqual(result.options.nats.webSocket.headers, ["Good: a; b"]);
    assert.match([result.stderr, ...result.warnings].join(), /header ".*" is not sent/);
  }
});

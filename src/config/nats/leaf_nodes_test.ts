import assert from "node:assert/strict";
import type { CommandLineResult } from "../command_line.ts";
import { parseCommandLine } from "../with_files.ts";
import { defaultOptions } from "../defaults.ts";
import { effectiveOptions } from "../effective_options.ts";
import type { Options } from "../options.ts";
import { diffForReload } from "../reload.ts";
import { checkStart } from "../start_checks.ts";

const SEED = "SUANVBQRZMJOZ2L4GLYDF7ERYZFRV5ZQQRVFCGTBVJSLJ7ZJTGNRZDCHHE";

function parsed(text: string): CommandLineResult {
  return parseCommandLine(["-c", "x.conf"], { read: () => text, env: () => undefined });
}

/** Returns the options of a valid file. */
function read(text: string): Options {
  const result = parsed(text);
  assert.ok(result.kind === "run", result.kind === "exit" ? result.stderr : text);
  return effectiveOptions(result.options, () => undefined);
}

/** Returns the error for a file that is refused, or with which the server does not start. */
function complaint(text: string): string {
  const result = parsed(text);
  if (result.kind === "exit") return result.stderr;
  const refusal = checkStart(read(text));
  return refusal?.hint ?? refusal?.line ?? "";
}

const off = defaultOptions().nats.leafNodes;

Deno.test("leafnodes: the port's keys are read under all their names", () => {
  const text = `leafnodes {
    listen: "127.0.0.1:7422", leafnode_advertise: "a.test", no_advertise: true, minimum_version: "2.9.0", reconnect: 3
    authorization { username: u, pass: p, account: "$G", timeout: 4 }, compression: off }`;
  assert.deepEqual(read(text).nats.leafNodes, {
    ...{
      ...off,
      host: "127.0.0.1",
      port: 7422,
      advertise: "a.test",
      noAdvertise: true,
      minVersion: "2.9.0",
      reconnect: 3,
    },
    ...{ user: "u", password: "p", account: "$G", authTimeout: 4, compression: { mode: "off" } },
  });
  const users = read(`accounts { A {} }
    leaf { port: -1, authorization { users: [{ user: u, password: p, account: A }] }, compression: s2_best }`);
  assert.deepEqual(users.nats.leafNodes, {
    ...{ ...off, host: "0.0.0.0", port: -1, authTimeout: 2, compression: { mode: "s2_best" } },
    users: [{ user: "u", password: "p", account: "A" }],
  });
});

Deno.test("leafnodes: remotes, one or several URLs each", () => {
  const { remotes } = read(`accounts { A {} }
    leafnodes { remotes: [
      { url: "nats-leaf://u:p@a.test", creds: "x.creds", local: A, deny_import: "x.>", deny_exports: [y, z] }
      { urls: ["nats://a.test:1", "tls://b.test:2"], seed: ${SEED}, hub: true, dont_randomize: true, disabled: true }
    ] }`).nats.leafNodes;
  const plain = { inOrder: false, account: "", credentials: "", nkeySeed: "", tls: undefined, hub: false };
  const none = { denyImports: [], denyExports: [], disabled: false, unused: [] };
  assert.deepEqual(remotes, [
    {
      ...{ ...plain, ...none, urls: ["nats-leaf://u:p@a.test"], account: "A", credentials: "x.creds" },
      ...{ denyImports: ["x.>"], denyExports: ["y", "z"] },
    },
    {
      ...{ ...plain, ...none, urls: ["nats://a.test:1", "tls://b.test:2"], nkeySeed: SEED },
      ...{ hub: true, inOrder: true, disabled: true },
    },
  ]);
});

Deno.test("leafnodes: a remote over WebSocket, through a proxy, with compression", () => {
  const [remote] = read(`leafnodes { remotes: [{ url: "wss://a.test/nats", ws_compress: true, first_info_timeout: "3s"
    proxy { url: "http://p:3128", username: u, password: p, timeout: 4 }
    compression { mode: on, rtt_thresholds: ["20ms", "50ms"] } }] }`).nats.leafNodes.remotes;
  assert.deepEqual([remote!.urls, remote!.webSocketCompression, remote!.firstInfoTimeout], [
    ["wss://a.test/nats"],
    true,
    3_000,
  ]);
  assert.deepEqual(remote!.proxy, { url: "http://p:3128", username: "u", password: "p", timeout: 4_000 });
  assert.deepEqual(remote!.compression, { mode: "s2_auto", rttThreshold: 20 });
});

Deno.test("leafnodes: off when it is absent, false, or has neither a port nor remotes", () => {
  for (const text of ["", "leafnodes: false", "leafnodes {}"]) {
    const { authTimeout, ...rest } = read(text).nats.leafNodes;
    assert.deepEqual([authTimeout, { ...rest, authTimeout: 0 }], [2, off], text);
  }
});

Deno.test("leafnodes: errors name their place or their remedy", () => {
  const cases: readonly (readonly [string, RegExp])[] = [
    ["leafnodes: 7422", /Expected map to define a leafnode, got int64/],
    ["leafnodes { prot: 1 }", /x\.conf:\d+:\d+: unknown field "prot"/],
    ["leafnodes { remotes: [{ hub: true }] }", /needs "url": nats-leaf:\/\/host:port/],
    ["leafnodes { remotes: [{ url: 'nats://:7422' }] }", /error parsing leafnode url \["nats:\/\/:7422"\]/],
    ["leafnodes { compression: zstd }", /unsupported compression mode "zstd"/],
    ["leafnodes { remotes: [{ url: 'ws://a', proxy { url: 'https://p' } }] }", /must be http:\/\/host:port/],
    ["leafnodes { remotes: [{ url: 'ws://a', proxy { url: 'http://u:p@p' } }] }", /in "username" and "password"/],
    ["leafnodes { remotes: [{ url: 'ws://a', proxy { url: 'http://p', username: u } }] }", /must both be specified/],
    ["leafnodes { remotes: { url: 'nats://a.test' } }", /Expected remotes field to be an array/],
    ["leafnodes { remotes: [{ url: 'nats://a', creds: x, seed: y }] }", /can not have both creds and nkey defined/],
    [
      "leafnodes { remotes: [{ url: 'nats://a', local: B }] }",
      /cannot find local account "B" specified in leafnode remote/,
    ],
    ["leafnodes { port: 1, authorization { user: u, account: B } }", /account "B" specified in leafnode authorization/],
    ["leafnodes { authorization { user: u, users: [{ user: v }] } }", /single user\/pass and a users array/],
    ["leafnodes { authorization { users: [{ user: v }, { user: v }] } }", /duplicate user "v"/],
    ["leafnodes { min_version: '2.7.4' }", /minimum version should be at least 2\.8\.0/],
  ];
  for (const [text, expected] of cases) assert.match(complaint(text), expected, text);
});

Deno.test("leafnodes: a reload changes remotes and users, not the port", () => {
  const before = read("leafnodes { port: 7422 }");
  const result = diffForReload(before, read("leafnodes { port: 7422, remotes: [{ url: 'nats://a.test' }] }"));
  assert.ok(result.kind === "applied" && result.lines.includes("Reloaded: leafnodes"));
  const refusal = diffForReload(before, read("leafnodes { port: 7423 }"));
  assert.ok(refusal.kind === "refused");
  assert.match(refusal.line, /not supported for leafnodes port: old=7422, new=7423/);
});

Deno.test("an external NATS server with a leaf URL becomes the hub of the embedded one", () => {
  const text = "port: 4223\nstreaming { nats_server_url: 'nats-leaf://a:1, nats-leaf://b', credentials: 'x.creds' }";
  const { streaming, nats } = read(text);
  const [remote, ...others] = nats.leafNodes.remotes;
  assert.deepEqual([streaming.natsServer, streaming.credentials, others.length], ["", "", 0]);
  assert.deepEqual([remote!.urls, remote!.credentials], [["nats-leaf://a:1", "nats-leaf://b"], "x.creds"]);
  assert.equal(read("streaming { nats_server_url: 'nats://a:1' }").nats.leafNodes.remotes.length, 0);
});

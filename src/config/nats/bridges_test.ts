import assert from "node:assert/strict";
import { checkStart } from "../mod.ts";
import { parseCommandLine } from "../with_files.ts";

/** Returns the bridges, or the text of the refusal. */
function read(bridges: string, others = "") {
  const text = `jetstream {}\n${others}\nmqtt { port: 1883, bridges { ${bridges} } }`;
  const parsed = parseCommandLine(["-c", "x.conf"], { read: () => text, env: () => undefined });
  if (parsed.kind !== "run") return parsed.kind === "exit" ? parsed.stderr : "";
  const refusal = checkStart(parsed.options);
  return refusal === undefined ? parsed.options.nats.mqtt!.bridges! : refusal.hint ?? refusal.line;
}

const hub = (settings: string, name = "hub") => `${name} { url: "mqtt://h", user: u, out: "a/#"\n${settings} }\n`;

Deno.test("a bridge's URLs have the usual ports and path, and names without a query", () => {
  const [bridge] = read(hub('url: ["mqtt://h", "mqtts://[::1]", "ws://h", "wss://h:1/?key=secret"]'));
  assert.ok(typeof bridge === "object");
  assert.equal(bridge.clientId, "u");
  assert.deepEqual(bridge.urls.map(({ name, isSecure, webSocketPath }) => [name, isSecure, webSocketPath]), [
    ["mqtt://h:1883", false, undefined],
    ["mqtts://[::1]:8883", true, undefined],
    ["ws://h:80", false, "/mqtt"],
    ["wss://h:1", true, "/?key=secret"],
  ]);
});

Deno.test("a bridge that cannot work, or would loop, is refused by name", () => {
  const accounts = "accounts { A { jetstream: enabled }, B { jetstream: enabled } }";
  const refusals: readonly (readonly [string, RegExp, string?])[] = [
    ['url: "mqtt://h"', /"url" must be in a named bridge/],
    ['hub { user: u, out: "a" }', /"hub": it needs "url"/],
    ['hub { url: "mqtt://h", out: "a" }', /"user" or "client_id"/],
    ['hub { url: "mqtt://h", user: u }', /"out", "in" or "streams"/],
    [hub("", '"a b"'), /its name must be/],
    [hub('url: "tcp://h"'), /"url" of a bridge must be mqtt:/],
    [hub('url: "mqtt://u:secret@h"'), /has a login/],
    [hub('prefix: "gw1"'), /"prefix" of a bridge must end with/],
    [hub('out: "a/#/b"'), /no topic filter/],
    [hub('out: "sensors.>"'), /write a topic filter/],
    [hub('in: "$JS/API/#"'), /reserved/],
    [hub("qos: 0"), /"qos" of a bridge must be 1 or 2/],
    [hub("discard: all"), /old or new/],
    [hub("max_inflight: 2000"), /at most 1024/],
    [hub("protocol: 3"), /"5" or "3.1.1"/],
    [hub("keep_alive: 0"), /"keep_alive"/],
    [hub("topics: []"), /unknown field "topics"/],
    [hub("tls { alpn: mqtt }"), /"tls" has no effect on mqtt:\/\/h:1883/],
    [hub("account: C"), /"C" is not a configured account/],
    [hub(""), /name it as "account"/, accounts],
    [hub('protocol: "3.1.1", in: "a/+"'), /"out" "a\/#" would come back through "in" "a\/\+"/],
    [hub('url: "mqtt://localhost"'), /is this server/],
    [hub("") + hub("", "two"), /the same client id/],
    [
      hub("") + hub('client_id: v, out: "z", prefix: "a/", in: "#"', "two"),
      /would loop through "in" "#" of bridge "two"/,
    ],
  ];
  for (const [text, refusal, others] of refusals) {
    assert.match(String(read(text, others)), refusal);
    assert.doesNotMatch(String(read(text, others)), /secret/);
  }
  assert.equal(typeof read(hub('in: "a/#"') + hub('url: "mqtt://other", in: "a/#"', "two")), "object");
});

import assert from "node:assert/strict";
import { parseServerUrl, redactedUrl, serverUrls } from "./server_url.ts";
import { hostPort } from "../../protocol/addresses.ts";

Deno.test("serverUrls() takes one URL of any scheme, or a list as it is", () => {
  assert.deepEqual(serverUrls("nats://a:4222"), ["nats://a:4222"]);
  assert.deepEqual(serverUrls("tls://a:4222"), ["nats://a:4222"]);
  assert.deepEqual(serverUrls("nats://[::1]:4222"), ["nats://[::1]:4222"]);
  assert.deepEqual(serverUrls("nats://u:p@a:1"), ["nats://u:p@a:1"]);
  assert.deepEqual(serverUrls(" nats://a:1 , tls://b:2,"), ["nats://a:1", "tls://b:2"]);
});

Deno.test("serverUrls() refuses with the Go server's texts", () => {
  for (
    const [text, message] of [
      ["localhost:4222", "malformed url: localhost:4222"],
      ["nats://127.0.0.1", "address 127.0.0.1: missing port in address"],
      ["nats://[::1]", "address [::1]: missing port in address"],
      ["nats://::1:4222", "address ::1:4222: too many colons in address"],
    ] as const
  ) assert.throws(() => serverUrls(text), { code: "BAD_URL", message });
});

Deno.test("redactedUrl() hides the credentials", () => {
  assert.equal(redactedUrl("nats://u:p@host:4222"), "nats://[REDACTED]@host:4222");
  assert.equal(redactedUrl("token@host"), "[REDACTED]@host");
  assert.equal(redactedUrl("TLS://u:p@ss@host:4222"), "TLS://[REDACTED]@host:4222");
  assert.equal(redactedUrl("nats://u:p\n@host"), "nats://[REDACTED]@host");
  assert.equal(redactedUrl("nats://host:4222"), "nats://host:4222");
});

Deno.test("parseServerUrl() normalizes the host and fills in the default port", () => {
  const cases = {
    "nats://a:1": "a:1",
    "b": "b:4222",
    "nats://C.Example:80": "c.example:80",
    "Nats_1.net:443": "nats_1.net:443",
    "nats.1:4222": "nats.1:4222",
    "nats://M\u00dcNCHEN:1": "xn--mnchen-3ya:1",
    "nats://u:p@d": "d:4222",
    "[0:0::1]:7": "[::1]:7",
    "10.0.0.1:4222": "10.0.0.1:4222",
  };
  for (const [text, name] of Object.entries(cases)) {
    const { host, port } = parseServerUrl(text);
    assert.equal(hostPort(host, port), name);
  }
  assert.deepEqual(parseServerUrl("TLS://[::1]"), { host: "::1", port: 4222, secure: true });
});

Deno.test("parseServerUrl() reads a user and password, or a token", () => {
  const cases = {
    "nats://u:p%40@a": { user: "u", password: "p@" },
    "u:p@ss:word@a": { user: "u", password: "p@ss:word" },
    "nats://u:@a": { user: "u", password: "" },
    "nats://t0ken@a": { token: "t0ken" },
  };
  for (const [text, login] of Object.entries(cases)) assert.deepEqual(parseServerUrl(text).login, login);
});

Deno.test("parseServerUrl() refuses an invalid URL without showing its secrets", () => {
  for (const url of ["nats://u:secret@:4222", "nats://u:secret%zz@a", "nats://u:secret@a:b", "nats://u:secret@a b"]) {
    const message = `nats: "${url.replace("u:secret", "[REDACTED]").replace("%zz", "")}" is no URL of a NATS server`;
    assert.throws(() => parseServerUrl(url), { code: "BAD_URL", message });
  }
});

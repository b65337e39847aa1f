import assert from "node:assert/strict";
import type { OriginRules } from "../embedded_nats_options.ts";
import { refusalOfOrigin } from "./origins.ts";

const same: OriginRules = { sameOrigin: true };
const listed: OriginRules = { allowedOrigins: ["https://shop.example", "http://shop.example:8080"] };
const notSame = "origin not allowed: not same origin";
const notListed = "origin not allowed: not in the allowed list";

const cases: readonly [rules: OriginRules, host: string, tls: boolean, origin: string | undefined, fault?: string][] = [
  [{}, "a.test", false, "https://anywhere.example"],
  // Other clients send no origin, or any that they like.
  [same, "a.test", false, undefined],
  [listed, "a.test", false, undefined],
  [same, "a.test", false, "http://a.test"],
  [same, "A.test:80", false, "http://a.test"],
  [same, "a.test", true, "https://a.TEST:443"],
  [same, "a.test:8443", true, "https://a.test:8443"],
  [same, "[::1]:8080", false, "http://[::1]:8080"],
  [same, "a.test:8443", true, "https://a.test", notSame],
  [same, "a.test", true, "http://a.test", notSame],
  [same, "a.test:8443", true, "http://a.test:8443", notSame],
  [same, "a.test:8080", false, "https://a.test:8080", notSame],
  [same, "a.test", false, "http://a.test.example", notSame],
  [same, "", false, "http://a.test", notSame],
  [listed, "a.test", false, "https://shop.example"],
  [listed, "a.test", false, "https://shop.example:443"],
  [listed, "a.test", false, "http://shop.example:8080"],
  [listed, "a.test", false, "http://shop.example", notListed],
  [listed, "a.test", false, "https://shop.example.evil.example", notListed],
  [listed, "a.test", false, "https://other.example", notListed],
  [{ ...same, ...listed }, "shop.example", true, "https://shop.example"],
  [{ ...same, ...listed }, "a.test", false, "http://a.test", notListed],
  // Browsers send "null" for pages without a host, such as files.
  [same, "a.test", false, "null", 'origin not allowed: "null" names no host'],
  [listed, "a.test", false, "null", 'origin not allowed: "null" names no host'],
];

for (const [rules, host, isEncrypted, origin, fault] of cases) {
  const server = `${isEncrypted ? "wss" : "ws"}://${host}`;
  Deno.test(`origins: ${JSON.stringify(rules)}, ${server}, page ${origin}: ${fault ?? "allowed"}`, () => {
    assert.equal(refusalOfOrigin({ host, origin, isEncrypted }, rules), fault);
  });
}

import assert from "node:assert/strict";
import fc from "fast-check";
import { alternativeNames, dnsName, made } from "../../../tests/support/made_certificates.ts";
import { scriptedConnection } from "../../../tests/support/virtual/scripted_connection.ts";
import { chooseCertificate, requestedName } from "./certificate_choice.ts";
import { pemOf } from "./x509/pem.ts";

/** Empty lists of sessions, suites and compressions, and another extension, precede the name. */
function helloFor(host: string): Uint8Array {
  const name = new TextEncoder().encode(host);
  const extension = [0, 0, 0, name.length + 5, 0, name.length + 3, 0, 0, name.length, ...name];
  const body = [...new Uint8Array(38 + 6), 0, 1, 0, 1, 7, ...extension];
  return Uint8Array.of(0x16, 3, 1, 0, body.length, ...body);
}

Deno.test("any bytes yield a host name or none", () => {
  const mostlyZero = fc.array(fc.oneof(fc.constant(0), fc.nat(3), fc.nat(255)), { minLength: 40, maxLength: 120 });
  const property = fc.property(mostlyZero, (bytes) => assert.match(requestedName(Uint8Array.from(bytes)), /^[\w.-]*$/));
  fc.assert(property, { seed: 1 });
});

Deno.test("the case of a requested name does not matter", () => {
  assert.equal(requestedName(helloFor("B.Test")), "b.test");
});

Deno.test("the first certificate with the requested name is chosen, and the hello is read again", async () => {
  const identity = (key: string, ...names: string[]) => ({
    key,
    certificate: pemOf(made(key, { extensions: [alternativeNames(...names.map(dnsName))] })),
  });
  const otherCertificates = [identity("cn.test", "a.test", "b.test"), identity("*.c.test"), identity("")];
  const options = { ...identity("main", "a.test"), otherCertificates, timeout: 60_000 };
  const expected = { "a.test": "main", "b.test": "cn.test", "x.c.test": "*.c.test", "cn.test": "main", "": "main" };
  for (const [host, key] of Object.entries(expected)) {
    const hello = helloFor(host);
    const raw = scriptedConnection(hello.subarray(0, 2), hello.subarray(2, -1), hello.subarray(-1), [1]);
    const [replayed, chosen] = await chooseCertificate(raw, options);
    const buffer = new Uint8Array(200);
    assert.deepEqual([chosen.key, buffer.slice(0, await replayed.read(buffer))], [key, hello]);
  }
});

Deno.test("the choice waits for no record that cannot come, and closes a connection that fails", async () => {
  for (const raw of [scriptedConnection([0x16, 3, 1]), scriptedConnection([1, 2, 3], [4])]) {
    const [replayed] = await chooseCertificate(raw, { timeout: 60_000 });
    assert.equal(await replayed.read(new Uint8Array(9)), 3);
  }
  const raw = Object.assign(scriptedConnection(), { read: () => Promise.reject(new Error("gone")) });
  await assert.rejects(chooseCertificate(raw, { timeout: 60_000 }), { message: "TLS handshake error: gone" });
  assert.ok(raw.isClosed);
});

/** Warnings about certificates that are not yet valid or about to expire. */
import assert from "node:assert/strict";
import { certificatePath } from "../../../../tests/support/certificates.ts";
import type { NatsOptions, StreamingOptions } from "../../../config/mod.ts";
import { nanosFromMillis } from "../../../protocol/units.ts";
import type { System } from "../../registry.ts";
import { systemFiles, systemNetwork } from "../../../system/mod.ts";
import { certificateWarnings, ownCertificateWarnings, watchCertificates } from "./certificate_warnings.ts";

/** Valid in 2020. */
const path = certificatePath("expired.pem");

function at(day: string): System {
  const clock = { wall: () => nanosFromMillis(Date.parse(day)) };
  return { clock, files: systemFiles(), network: systemNetwork() } as unknown as System;
}

Deno.test("a certificate is warned of before its first day, from 30 days before its last one, and after it", () => {
  const nats = {
    tls: { certFile: path, caFile: "" },
    cluster: {},
    webSocket: {},
    leafNodes: { remotes: [] },
    operators: {},
  } as unknown as NatsOptions;
  const warnings = (day: string) => certificateWarnings(nats, at(day));
  const rest = "clients that check it do not connect";
  assert.deepEqual(warnings("2019-12-31"), [`CN=odd in "${path}" is not valid before 2020-01-01: until then ${rest}`]);
  assert.deepEqual(warnings("2020-12-01"), []);
  assert.deepEqual(warnings("2020-12-03"), [`CN=odd in "${path}" expires on 2021-01-01: from then on ${rest}`]);
  assert.deepEqual(warnings("2021-01-02"), [`CN=odd in "${path}" has expired on 2021-01-01: ${rest}`]);
});

Deno.test("a certificate that expires while the server runs is reported from then on", () => {
  const nats = {
    tls: { certFile: path, caFile: path },
    cluster: {},
    webSocket: {},
    leafNodes: { remotes: [] },
    operators: {},
  };
  const system = at("2020-11-30");
  const invalid = watchCertificates({ nats, streaming: { natsServer: "" } } as never, system);
  assert.deepEqual(invalid(), []);
  system.clock.wall = at("2021-01-02").clock.wall;
  assert.deepEqual(invalid().map(({ kind }) => kind), ["certificate_invalid", "certificate_invalid"]);
  assert.deepEqual(invalid().map(({ text }) => text), [
    `CN=odd in "${path}" has expired on 2021-01-01: clients that check it do not connect`,
    `CN=odd in "${path}" has expired on 2021-01-01: clients with a certificate of it are refused`,
  ]);
});

Deno.test("the client certificate and the CA for an external NATS server are checked too", () => {
  const streaming = { tls: { clientCert: path, clientCa: path } } as unknown as StreamingOptions;
  assert.deepEqual(ownCertificateWarnings(streaming, at("2021-01-02")), [
    `CN=odd in "${path}" has expired on 2021-01-01: NATS servers that check it refuse this one`,
    `CN=odd in "${path}" has expired on 2021-01-01: NATS servers with a certificate of it are not trusted`,
  ]);
});

Deno.test("only a CA with the same key is a renewal", () => {
  const streaming = { tls: { clientCert: "", clientCa: path } } as unknown as StreamingOptions;
  const system = at("2020-12-20");
  const old = system.network.certificates(Deno.readTextFileSync(path))[0]!;
  const warnings = (keyDigest: string) => {
    const certificates = () => [old, { ...old, keyDigest, validUntil: 2n * old.validUntil }];
    return ownCertificateWarnings(streaming, { ...system, network: { ...system.network, certificates } }).length;
  };
  assert.deepEqual([warnings(old.keyDigest), warnings("other")], [0, 1]);
});

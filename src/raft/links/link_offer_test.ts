import assert from "node:assert/strict";
import { addressesOf, LinkOffer, readOffer } from "./link_offer.ts";

const OFFER = { version: 1, key: new Uint8Array(32), port: 1, hosts: "10.0.0.1" };

Deno.test("an offer needs this version and a whole key", () => {
  assert.equal(readOffer(LinkOffer.encode(OFFER))?.hosts, "10.0.0.1");
  const others = [{ version: 2 }, { key: new Uint8Array(31) }].map((other) => LinkOffer.encode({ ...OFFER, ...other }));
  for (const encoded of [...others, Uint8Array.of(), Uint8Array.of(0x12, 9)]) {
    assert.equal(readOffer(encoded), undefined);
  }
});

Deno.test("at most eight IP addresses of an offer are dialled, on a valid port", () => {
  const hosts = (fields: object) =>
    addressesOf(LinkOffer.decode(LinkOffer.encode({ ...OFFER, ...fields }))).map(({ host }) => host);
  assert.deepEqual([0, 1, 65_535, 65_536].map((port) => hosts({ port }).length), [0, 1, 1, 0]);
  assert.deepEqual(hosts({ hosts: "name,fd00::1,10.0.0.2" }), ["fd00::1", "10.0.0.2"]);
  assert.equal(hosts({ hosts: Array(9).fill("10.0.0.1").join() }).length, 8);
});

import assert from "node:assert/strict";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import { isAddressWithin } from "./address_ranges.ts";
import { secondsLeft } from "./times_of_day.ts";
import { rulesOf } from "./user_rules.ts";

Deno.test("isAddressWithin matches IPv4 and IPv6 ranges, and no invalid range", () => {
  const cases: [string, string, boolean][] = [
    ["127.0.0.1", "127.0.0.0/8", true],
    ["::ffff:127.0.0.1", "127.0.0.0/8", true],
    ["128.0.0.1", "127.0.0.0/8", false],
    ["10.1.2.3", "0.0.0.0/0", true],
    ["10.1.2.3", "10.1.2.3/32", true],
    ["10.1.2.4", "10.1.2.3/32", false],
    ["fd00::1", "fd00::/8", true],
    ["fe80::1", "fd00::/8", false],
    ["::1", "::1/128", true],
    ["::1", "127.0.0.0/8", false],
    ["10.1.2.3", "::/0", false],
    ["::ffff:10.1.2.3", "::/0", false],
    ["fe80::1%eth0", "fe80::/10", false],
    ["", "0.0.0.0/0", false],
    ["10.1.2.3", "nonsense", false],
    ["10.1.2.3", "10.0.0.0", false],
    ["10.1.2.3", "10.0.0.0/", false],
    ["10.1.2.3", "10.1.2.3/-1", false],
    ["10.1.2.3", "10.1.2.3/33", false],
    ["10.1.2.3", "::ffff:10.0.0.0/104", true],
    ["10.1.2.3", "300.0.0.0/0", false],
  ];
  for (const [address, range, isIn] of cases) {
    assert.equal(isAddressWithin(address, range), isIn, `${address} ${range}`);
  }
});

Deno.test("allowed times apply in their time zone, also across midnight", () => {
  const noon = BigInt(Date.UTC(2024, 0, 15, 12)) * 1_000_000n;
  const left = (start: string, end: string, place = "UTC") =>
    secondsLeft(new Fields({ times: [{ start, end }], times_location: place }), noon);
  assert.equal(secondsLeft(new Fields({}), noon), Infinity);
  assert.equal(left("08:00:00", "17:00:00"), 5 * 3_600);
  assert.equal(left("13:00:00", "17:00:00"), 0);
  assert.equal(left("22:00:00", "13:00:00"), 3_600);
  assert.equal(left("08:00:00", "17:00:00", "America/New_York"), 0);
  assert.equal(left("08:00:00", "17:00:00", "Nowhere/AtAll"), 0);
  assert.equal(left("soon", "later"), 0);
});

Deno.test("templates expand to the user's values, once for each value of a tag", () => {
  const account = { name: "shop", key: "AKEY", tags: ["region:eu"] };
  const person = { name: "ann", subject: "UKEY", tags: ["dept:a", "dept:b"], account };
  const rules = (allow: string[], deny: string[] = []) =>
    rulesOf(new Fields({ pub: { allow, deny } }), person)?.publish;
  const all = [
    "{{name()}}.x",
    "{{subject()}}",
    "{{account-name()}}.{{account-subject()}}",
    "{{tag(dept)}}.{{account-tag(region)}}",
  ];
  assert.deepEqual(rules(all)?.allow, ["ann.x", "UKEY", "shop.AKEY", "a.eu", "b.eu"]);
  // An allow list that expands to nothing allows nothing. A deny entry that does not expand refuses the login.
  assert.deepEqual(rules(["{{tag(none)}}.x"]), { allow: [], deny: [">"] });
  assert.throws(() => rules(["x"], ["{{tag(none)}}"]), RangeError);
  assert.throws(() => rules(["x"], ["{{unknown()}}"]), RangeError);
  assert.deepEqual(rules(["x"], ["of-{{ name() }}-in-{{tag(dept)}}"])?.deny, ["of-ann-in-a", "of-ann-in-b"]);
  assert.throws(() => rules(["{{tag(dept)}}".repeat(13)]), /more than 4096/);
});

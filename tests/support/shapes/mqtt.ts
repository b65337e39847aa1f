/** Extreme input for the MQTT parser and the broker. */
import type { Shape, Target, Wire } from "./target.ts";
import { deep, headerBlocks, MAX_PAYLOAD, near, overlapping, times, withHeaders } from "./texts.ts";

const short = (value: number) => String.fromCharCode(value >> 8, value & 0xff);
export const field = (text: string) => short(text.length) + text;
const varint = (n: number): string =>
  n < 128 ? String.fromCharCode(n) : String.fromCharCode(n & 127 | 128) + varint(n >> 7);
export const sized = (text: string) => varint(text.length) + text;
const LOGIN = field("a") + field("a");
/** Its reply follows those of all earlier requests. */
const BARRIER = `\xa2${sized(`\x7e\x7e\0${field("none")}`)}`;
export const AN_HOUR = "\0\0\x0e\x10";

export function connect(id: string, { properties = "", will = "" } = {}): string {
  const flags = will === "" ? "\xc2" : "\xee";
  return `\x10${sized(`${field("MQTT")}\x05${flags}\0\0${sized(properties)}${field(id)}${will}${LOGIN}`)}`;
}

export function subscribe(filters: readonly string[], properties = ""): string {
  return `\x82${sized(`\0\x01${sized(properties)}${filters.map((filter) => `${field(filter)}\x01`).join("")}`)}`;
}

export function publish(topic: string, properties = "", first = "\x32"): string {
  return first + sized(`${field(topic)}\0\x02${sized(properties)}x`);
}

export function settle(wire: Wire, ...packets: string[]): Promise<Wire> {
  return wire.ask("\xb0\x04\x7e\x7e", ...packets, BARRIER);
}

let lastId = 0;

export function device(target: Target, ...packets: string[]): Promise<Wire> {
  return settle(target.dial("mqtt"), connect(`d${++lastId}`), ...packets);
}

export const MQTT_SHAPES: Record<string, Shape> = {
  "MQTT: deep filters": async (target, random) => {
    const length = near(target.maxControlLine - 1_100, random);
    const level = random.pick(["a/", "+/"]);
    const wire = await device(target);
    for (let round = 0; round < 4; round++) {
      await settle(wire, subscribe(times(MAX_PAYLOAD / (length + 9), (i) => deep(`${round}-${i}`, length, level))));
    }
    await settle(wire, publish(deep("0-0", length, "a/")));
    await (await target.nats()).flush(`PUB ${deep("0-1", length)} 0\r\n\r\n`);
  },
  "MQTT: filters and topics of 64 KB": async (target, random) => {
    const long = (i: number) => deep(i, 65_535, random.pick(["a/", "//", "./", " /"]));
    await device(target, subscribe(times(15, long)));
    const aliased = (i: number) => publish(long(i), `\x23${short(i + 1)}`);
    await device(target, ...times(64, aliased));
    await device(target, ...times(16, (i) => publish(long(i))));
  },
  "MQTT: many long topic aliases": async (target) => {
    const aliased = (i: number) => publish(`${i}`.padEnd(2_900, "a"), `\x23${short(i + 1)}`);
    for (let i = 0; i < 30; i++) await device(target, ...times(64, aliased));
  },
  "MQTT: many filters in a packet": async (target, random) => {
    for (const count of [near(10_000, random), 250_000]) {
      for (const filter of ["a", ""]) await device(target, subscribe(times(count, () => filter)));
      await device(target, `\xa2${sized(`\0\x01\0${field("a").repeat(count)}`)}`);
    }
  },
  "MQTT: many subscriptions": async (target) => {
    for (let i = 0; i < 4; i++) await device(target, subscribe(times(10_000, (n) => `$share/${n}/${i}/${n}/#`)));
  },
  "MQTT: overlapping filters": async (target) => {
    const wire = await device(target, subscribe(overlapping(12, "+", "/").map((each) => `${each}/#`), "\x0b\x01"));
    await settle(wire, ...times(50, (i) => publish(`${"a/".repeat(12)}${i}`)));
  },
  "MQTT: one message for many shared subscriptions": async (target) => {
    const wire = await device(target, subscribe(times(1_000, (i) => `$share/${i}/a`)));
    for (const head of ["\x30", "\x32"]) {
      await settle(wire, head + sized(`${field("a")}${head === "\x32" ? "\0\x02" : ""}\0${"x".repeat(1_000_000)}`));
    }
  },
  "MQTT: many properties": async (target, random) => {
    await (await target.nats()).flush("SUB > 1\r\n");
    await device(target, subscribe(["#"]));
    for (const count of [near(10_000, random), 170_000]) {
      const properties = `\x26${field(random.pick(["a", " "]))}\0\0`.repeat(count);
      await device(target, publish("p", properties, "\x33"), subscribe(["p"], properties));
      const will = sized(properties) + field("w") + field("");
      (await settle(target.dial("mqtt"), connect("w", { will }))).close();
      await settle(target.dial("mqtt"), connect("p", { properties }));
    }
    await device(target, `\x31${sized(`${field("p")}\0`)}`);
  },
  "MQTT: many headers from NATS": async (target) => {
    const [subscriber, publisher] = [await device(target, subscribe(["#"])), await target.nats()];
    for (const block of headerBlocks(MAX_PAYLOAD)) await publisher.flush(withHeaders("HPUB h", block));
    await settle(subscriber);
  },
  "MQTT: the large wills of absent clients": async (target) => {
    const will = sized(`\x18${AN_HOUR}\x09${field("x".repeat(65_000))}`) + field("w") + field("x".repeat(65_535));
    const ids = times(250, (i) => `absent${i}`);
    for (const id of ids) {
      (await settle(target.dial("mqtt"), connect(id, { properties: `\x11${AN_HOUR}`, will }))).close();
    }
    for (const id of ids) (await settle(target.dial("mqtt"), connect(id))).close();
    await device(target, `\x31${sized(`${field("w")}\0`)}`);
  },
  "MQTT: long client ids": async (target) => {
    for (let i = 0; i < 400; i++) await settle(target.dial("mqtt"), connect(`${i}`.padEnd(65_535)));
  },
  "MQTT: incomplete CONNECTs": (target) => {
    const bytes = new Uint8Array(MAX_PAYLOAD - 1);
    return Promise.all(times(200, () => target.dial("mqtt").send(`\x10${varint(MAX_PAYLOAD)}`, bytes)));
  },
};

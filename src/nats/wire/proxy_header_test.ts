import assert from "node:assert/strict";
import { latin1Bytes } from "./frames.ts";
import { byteTextOf } from "../../protocol/bytes/byte_text.ts";
import { parseProxyHeader } from "./proxy_header.ts";

const text = (line: string) => latin1Bytes(byteTextOf(line));
const binary = (command: number, family: number, ...rest: number[]) =>
  Uint8Array.of(...text("\r\n\r\n\0\r\nQUIT\n"), command, family, rest.length >> 8, rest.length & 0xff, ...rest);
const six = (...end: number[]) => [...Array<number>(16 - end.length).fill(0), ...end];
const PORTS = [0x15, 0xb3, 0x10, 0x7e];

const VALID: readonly (readonly [Uint8Array, host?: string])[] = [
  [text("PROXY TCP4 192.0.2.1 192.0.2.2 5555 4222\r\n"), "192.0.2.1"],
  [text("PROXY TCP6 2001:DB8:0::1 ::1 5555 4222\r\n"), "2001:db8::1"],
  [text("PROXY TCP6 ::ffff:192.0.2.1 ::1 5555 4222\r\n"), "192.0.2.1"],
  [text("PROXY UNKNOWN\r\n")],
  [text("PROXY UNKNOWN a b c\r\n")],
  [binary(0x21, 0x11, 192, 0, 2, 1, 192, 0, 2, 2, ...PORTS), "192.0.2.1"],
  [binary(0x21, 0x11, 192, 0, 2, 1, 192, 0, 2, 2, ...PORTS, ...Array(600).fill(4)), "192.0.2.1"],
  [binary(0x21, 0x21, ...six(1, 2), ...six(1), ...PORTS), "::102"],
  [binary(0x21, 0x21, ...six(255, 255, 192, 0, 2, 1), ...six(1), ...PORTS), "192.0.2.1"],
  [binary(0x20, 0x00)],
  [binary(0x21, 0x00, 1, 2, 3)],
];

Deno.test("a header names the client, and each of its prefixes is partial", () => {
  for (const [header, host] of VALID) {
    const expected = { kind: "complete", length: header.length, ...host && { client: { host, port: 5555 } } };
    assert.deepEqual(parseProxyHeader(Uint8Array.of(...header, 1, 2)), expected);
    for (let length = 1; length < header.length; length++) {
      const parsed = parseProxyHeader(header.subarray(0, length));
      assert.ok(parsed.kind === "partial" && parsed.needed > length, `${length} bytes of ${host}`);
    }
  }
});

Deno.test("other bytes are no header", () => {
  for (const start of ["CONNECT {}", "PI", "PUB", "\x16", "\r\nP"]) {
    assert.deepEqual(parseProxyHeader(text(start)), { kind: "complete", length: 0 });
  }
});

Deno.test("a malformed header is invalid", () => {
  const lines = [
    ...["", "UDP4 1.1.1.1 1.1.1.1 1 1", "TCP4 1.1.1.1 1.1.1.1 1", "TCP4 ::1 ::1 1 1", "TCP6 1.1.1.1 1.1.1.1 1 1"],
    ...["TCP4 1.1.1.256 1.1.1.1 1 1", "TCP4 01.1.1.1 1.1.1.1 1 1", "TCP6 ::1]/x ::1 1 1", "x".repeat(100)],
    ...["TCP4 1.1.1.1 1.1.1.1 65536 1", "TCP4 1.1.1.1 1.1.1.1 1 -1"],
  ];
  const addresses = Array<number>(12).fill(1);
  const headers = [
    ...lines.map((line) => text(`PROXY ${line}\r\n`)),
    ...[binary(0x11, 0x11), binary(0x22, 0x11), binary(0x21, 0x11, 1), binary(0x21, 0x21, ...addresses)],
    ...[binary(0x21, 0x12, ...addresses), binary(0x21, 0x31, ...addresses)],
  ];
  headers.forEach((header, i) => assert.equal(parseProxyHeader(header).kind, "invalid", `${i}`));
});

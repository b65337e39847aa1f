import assert from "node:assert/strict";
import { sendWithAddedHeaders } from "./added_headers.ts";
import { PUBLISH } from "../../../protocol/provenance.ts";

const encode = (text: string) => new TextEncoder().encode(text);

function sent(headers: string, lines: string, data: string): string[] {
  const parts: string[] = [];
  const publishAs = (
    _to: unknown,
    _subject: unknown,
    _reply: unknown,
    payload: Uint8Array,
    ...at: [start: number, data: number, end: number]
  ) => {
    for (const i of [0, 1]) parts.push(new TextDecoder().decode(payload.subarray(at[i], at[i + 1])));
    return true;
  };
  sendWithAddedHeaders({ publishAs }, encode("to"), encode(headers), lines, encode(data), PUBLISH);
  return parts;
}

Deno.test("added header lines follow the message's own, whatever its size", () => {
  for (const size of [0, 1, 8_000, 8_150, 8_192, 100_000, 2]) {
    const data = "d".repeat(size);
    const line = `Nats-Subject: ${"€".repeat(size % 100)}\r\n`;
    assert.deepEqual(sent("", line, data), [`NATS/1.0\r\n${line}\r\n`, data]);
    assert.deepEqual(sent("NATS/1.0\r\nA: b\r\n\r\n", line, data), [`NATS/1.0\r\nA: b\r\n${line}\r\n`, data]);
  }
});

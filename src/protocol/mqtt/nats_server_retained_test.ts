import assert from "node:assert/strict";
import { retainedOfNatsServer } from "./nats_server_retained.ts";

function read(subject: string, headers: string, data: string): string | undefined {
  const encode = (text: string) => new TextEncoder().encode(text);
  const message = retainedOfNatsServer({ subject, headers: encode(headers), data: encode(data) });
  return message && `${message.subject} ${message.qos} ${new TextDecoder().decode(message.payload)}`;
}

Deno.test("nats-server's retained messages are read in both of its formats", () => {
  const headers = (flags: string) => `NATS/1.0\r\nNmqtt-RTopic:a/*\r\nNmqtt-RFlags:${flags}\r\n\r\n`;
  assert.equal(read("$MQTT.rmsgs.b.c", headers("5"), "on"), "b.c 2 on");
  assert.equal(read("$MQTT.rmsgs.a.*", headers("-1"), "old"), "a./2A 0 ");
  assert.equal(read("$MQTT.rmsgs", "", '{"topic":"a/b","msg":"b24=","flags":3}'), "a.b 1 on");
  assert.equal(read("$MQTT.rmsgs.$SYS.x", headers("1"), "on"), undefined);
  assert.equal(read("$MQTT.rmsgs.a", "", "null"), undefined);
});

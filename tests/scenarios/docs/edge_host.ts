/** Follows docs/edge.md, and checks what the page promises of a second host, a restore and a replacement. */
import assert from "node:assert/strict";
import { jetstream } from "@nats-io/jetstream";
import { blocksOf } from "./page.ts";
import { type Reader, requirePrograms } from "./reader.ts";

const PAGE = "docs/edge.md";
const LINES_MAX = 25;
const AS_PUMP = "-p 8883 --cafile ca.pem -u pump -P pump-secret";
const AS_GW2 = "-p 8883 --cafile ca.pem -u gw2 -P gw2-secret";

const command = (text: string) =>
  `mosquitto_pub -p 1883 -u office -P office-secret -t sites/gw1/commands/pump/valve -m ${text} -q 1`;

async function setUp(reader: Reader): Promise<void> {
  requirePrograms("mosquitto_pub", "mosquitto_sub", "mosquitto_passwd");
  for (const { file, text } of blocksOf(PAGE)) assert.ok(text.split("\n").length <= LINES_MAX, file);
  await reader.type(blocksOf("docs/production.md").find(({ section }) => section === "Certificates")!.text);
  reader.copyToHosts("ca.pem", "cert.pem", "key.pem");
}

function untilReported(reader: Reader): Promise<void> {
  return reader.type("while ! nats-streaming-server fleet ls -c hub.conf | grep -q gw1; do :; done", "host1");
}

/** The command arrives at the hub while no edge host runs. */
async function loseEdge(reader: Reader): Promise<void> {
  await reader.lose("host2/data/streaming");
  await reader.type(command("close"), "host1");
}

async function end(reader: Reader): Promise<void> {
  await reader.type(`test "$(mosquitto_sub ${AS_PUMP} -i pump -c -q 1 -t none -C 1 -W 60)" = close`, "host2");
  await reader.type(`mosquitto_pub ${AS_PUMP} -t sensors/pump/bar -m restored -q 2`, "host2");
  await assertReadings(reader, ["2.4", "restored"]);

  // The second host neither takes the session of the first, nor writes its readings.
  const hub = reader.fixture.servers.find(({ args }) => args.includes("hub.conf"))!;
  hub.signal("SIGHUP");
  await hub.line(/Reloaded server configuration/);
  await reader.type(`mosquitto_pub ${AS_GW2} -i gw1 -t sites/gw1/sensors/pump/bar -m forged -q 1`, "host1");
  await reader.type(`mosquitto_pub ${AS_GW2} -i gw1 -t sites/gw2/sensors/pump/bar -m second -q 1`, "host1");

  await reader.lose("host2/data/streaming");
  await reader.type("HUB_PASSWORD=gw1-secret nats-streaming-server -c edge.conf", "host2");
  await reader.type(`mosquitto_pub ${AS_PUMP} -t sensors/pump/bar -m replaced -q 2`, "host2");
  await assertReadings(reader, ["2.4", "restored", "second", "replaced"]);
}

async function assertReadings(reader: Reader, readings: readonly string[]): Promise<void> {
  await using hub = await reader.connect({ host: "host1", user: "admin", pass: "the hub admin's secret" });
  const consumer = await jetstream(hub).consumers.get("READINGS");
  const messages = await consumer.fetch({ max_messages: readings.length, expires: 60_000 });
  assert.deepEqual(await Array.fromAsync(messages, (message) => message.string()), readings);
}

export function edgeHostWalkthrough() {
  return {
    page: PAGE,
    sections: [
      "The hub",
      "The edge host",
      "Readings and commands",
      "Monitoring",
      "Adding and retiring a host",
      "Replacing and restoring a host",
    ],
    hosts: ["host1", "host2"],
    setUp,
    before: {
      "nats-streaming-server fleet ls": untilReported,
      "HUB_PASSWORD=gw1-secret nats-streaming-server -c edge.conf -restore_mode": loseEdge,
    },
    end,
  };
}

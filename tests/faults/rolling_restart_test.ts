/** Three real nodes restart in turn, each as the leader, while the clients of the other two exchange MQTT messages. */
import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { systemNetwork } from "../../src/system/mod.ts";
import { eventually } from "../support/deadline.ts";
import { MqttReader, MqttWriter } from "../support/mqtt/mqtt_traffic.ts";
import { MqttWire } from "../support/mqtt/mqtt_wire.ts";
import { type JetStreamHost, JetStreamHosts } from "../support/processes/jetstream_hosts.ts";
import { scenario } from "../support/scenario.ts";

async function connect({ process }: JetStreamHost, clientId: string): Promise<MqttWire> {
  const [, port] = await process.line(/mqtt:\/\/\S+:(\d+)/);
  const wire = new MqttWire(await systemNetwork().dial({ host: "127.0.0.1", port: Number(port) }, { timeout: 30_000 }));
  wire.sendConnect(clientId);
  assert.equal((await wire.next("connack")).reasonCode, 0);
  return wire;
}

scenario("a rolling restart is invisible to the MQTT clients of the other nodes", async (fixture) => {
  const hosts = new JetStreamHosts(fixture, 'mqtt { host: "127.0.0.1", port: -1 }\n');
  const { nc } = await hosts.connect(fixture);
  const names = await Promise.all(hosts.all.map(async ({ monitorUrl }) => {
    return (await (await fetch(`${monitorUrl}/streaming/clusterz`)).json()).node_id as string;
  }));
  await (await connect(await hosts.leader(), "first")).disconnect();
  for (const [round, host] of hosts.all.entries()) {
    await eventually(async () => {
      if (await hosts.leader() === host) return true;
      const request = JSON.stringify({ placement: { preferred: names[round] } });
      await nc.request("$JS.API.STREAM.LEADER.STEPDOWN.$MQTT_broker", request, { timeout: 5_000 }).catch(() => {});
    }, `node ${names[round]} to lead`);
    const readers: MqttReader[] = [], writers: MqttWriter[] = [];
    for (const [i, other] of hosts.all.filter((each) => each !== host).entries()) {
      for (const qos of [0, 1, 2] as const) {
        readers.push(await MqttReader.subscribe(await connect(other, `reader ${i} ${qos}`), `${round}/#`, qos));
        writers.push(new MqttWriter(await connect(other, `writer ${i} ${qos}`), `${round}/${i}/${qos}`, qos));
      }
    }
    const traffic = setInterval(() => writers.forEach((writer) => writer.publish()), 25);
    try {
      await pause(1_000);
      await host.process.terminate();
      await hosts.leader();
      host.restart();
      await hosts.leader();
    } finally {
      clearInterval(traffic);
    }
    await eventually(() => writers.every(({ unfinished }) => unfinished === 0) || undefined, "the last acks");
    readers.push(await MqttReader.subscribe(await connect(host, "retained"), `${round}/#`, 0));
    const hasLast = (reader: MqttReader) =>
      writers.every((each) => reader.numbersOf(each).at(-1) === each.numbers.length);
    await eventually(() => readers.every(hasLast) || undefined, "the last messages");
    for (const { violations, wire } of [...readers, ...writers]) {
      assert.deepEqual([violations, wire.isEnded], [[], false]);
    }
    for (const reader of readers) {
      for (const writer of writers) assert.deepEqual(reader.numbersOf(writer), writer.numbers);
    }
    console.log(
      `node ${names[round]}: ${writers.length * writers[0]!.numbers.length} messages to ${readers.length} readers`,
    );
    await Promise.all([...readers, ...writers].map(({ wire }) => wire.disconnect()));
  }
});

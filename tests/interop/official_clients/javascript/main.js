/** The JavaScript client's program for official_clients_test.ts. */
import { once } from "node:events";
import process from "node:process";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const connection = await connect({ servers: process.argv[2] });
const js = jetstream(connection);

async function work() {
  const message = await (await js.consumers.get("ORDERS", "worker")).next();
  await message.ackAck();
  return message.string();
}

const management = await jetstreamManager(connection);
await management.streams.add({ name: "ORDERS", subjects: ["orders.*"] });
await management.consumers.add("ORDERS", { durable_name: "worker", ack_policy: "explicit" });
for (const text of ["first", "second"]) await js.publish("orders.new", text);
await (await new Kvm(js).create("settings")).put("color", "blue");
await (await new Objm(js).create("files")).putBlob({ name: "report" }, new TextEncoder().encode("text"));
console.log(await work());

await once(process.stdin, "data");
console.log(await work());
console.log((await (await new Kvm(js).open("settings")).get("color")).string());
console.log(new TextDecoder().decode(await (await new Objm(js).open("files")).getBlob("report")));
await connection.close();

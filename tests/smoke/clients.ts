/** What the smoke tests do as JetStream clients, with the stream `SMOKE`. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { connect, type NatsConnection, type NodeConnectionOptions } from "@nats-io/transport-node";
import { eventually } from "../support/deadline.ts";
import type { Scenario } from "../support/scenario.ts";
import type { ServerProcess } from "../support/processes/server_process.ts";

export const TIMEOUT = 60_000;

export function copyCertificates({ folder }: Scenario): void {
  for (const file of ["server.pem", "server.key", "authority.pem"]) {
    Deno.copyFileSync(new URL(`../support/certificates/${file}`, import.meta.url), `${folder}/${file}`);
  }
}

export async function open(test: Scenario, url: string, options: NodeConnectionOptions = {}): Promise<NatsConnection> {
  const connection = await connect({ servers: url, reconnect: false, timeout: TIMEOUT, ...options });
  test.finally(() => connection.close());
  return connection;
}

export async function createStream(connection: NatsConnection, replicas: number): Promise<void> {
  const manager = await jetstreamManager(connection, { timeout: TIMEOUT });
  await manager.streams.add({ name: "SMOKE", subjects: ["smoke.*"], num_replicas: replicas });
  await manager.consumers.add("SMOKE", { durable_name: "reader", ack_policy: "explicit" });
}

/** Retries with a message ID, as an application does during a fail-over. */
export async function publish(connection: NatsConnection, texts: readonly string[]): Promise<void> {
  for (const text of texts) {
    const options = { msgID: crypto.randomUUID() };
    await eventually(() => jetstream(connection).publish("smoke.x", text, options).catch(() => undefined), "a publish");
  }
}

export async function consume(connection: NatsConnection, count: number): Promise<string[]> {
  const consumer = await jetstream(connection, { timeout: TIMEOUT }).consumers.get("SMOKE", "reader");
  const texts: string[] = [];
  for await (const message of await consumer.fetch({ max_messages: count, expires: TIMEOUT })) {
    texts.push(message.string());
    assert.ok(await message.ackAck({ timeout: TIMEOUT }));
  }
  return texts;
}

export async function messageCount(node: ServerProcess): Promise<number | undefined> {
  const response = await fetch(`${await node.monitorUrl()}/streaming/serverz`);
  const text = await response.text();
  return response.ok ? JSON.parse(text).total_msgs : undefined;
}

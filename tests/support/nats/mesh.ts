/** Embedded NATS servers that form a mesh on this machine, and clients that check it. */
import assert from "node:assert/strict";
import type { ClusterOptions, EmbeddedNatsOptions, NatsServer } from "../../../src/nats/embedded/mod.ts";
import type { MessageBus } from "../../../src/ports/message_bus.ts";
import { eventually } from "../deadline.ts";
import { startEmbedded, type TestPorts } from "./embedded_nats.ts";

/** Starts a server of the cluster `c1` with routes to these ports. */
export function startMember(
  serverName: string,
  routes: readonly number[],
  cluster: Partial<ClusterOptions> = {},
  options: Partial<EmbeddedNatsOptions> = {},
  ports: TestPorts = {},
): Promise<NatsServer> {
  const urls = routes.map((port) => `nats-route://127.0.0.1:${port}`);
  return startEmbedded({
    serverName,
    ...options,
    cluster: { name: "c1", host: "127.0.0.1", port: 0, routes: urls, ...cluster },
  }, ports);
}

export function routePort(server: NatsServer): number {
  return server.routes.address!.port;
}

/** Waits until each server has exactly one route to each other one. */
export async function meshed(...servers: NatsServer[]): Promise<void> {
  const ids = servers.map((server) => server.serverId);
  const whole = () =>
    servers.every((server) => {
      const peers = server.routes.list().map((route) => route.remoteId).sort();
      return peers.join() === ids.filter((id) => id !== server.serverId).sort().join();
    });
  await eventually(() => whole() || undefined, "the mesh");
}

export async function closeAll(...servers: NatsServer[]): Promise<void> {
  await Promise.all(servers.map((server) => server.close()));
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function bytes(text: string): Uint8Array {
  return encoder.encode(text);
}

/** Subscribes and keeps the payloads. */
export function collect(bus: MessageBus, subject: string): string[] {
  const seen: string[] = [];
  bus.subscribe(subject, (message) => {
    seen.push(decoder.decode(message.buffer.slice(message.payloadStart, message.payloadEnd)));
  });
  return seen;
}

/** Waits until `ask` finds a responder: interest has crossed the route. */
export async function responds(bus: MessageBus, subject: string): Promise<void> {
  await eventually(async () => {
    const response = await bus.request(subject, bytes("?"), 2_000);
    return response.kind === "reply" || undefined;
  }, `an answer on ${subject}`);
}

/** Makes a bus answer requests on `subject` with its name. */
export function serve(bus: MessageBus, subject: string, response: string): { unsubscribe(): void } {
  return bus.subscribe(subject, (message) => {
    bus.publish(message.buffer.slice(message.replyStart, message.replyEnd), bytes(response));
  });
}

/** Checks that a message from each server reaches every other server exactly once. */
export async function everybodyHearsEverybody(...servers: NatsServer[]): Promise<void> {
  await busesHearEachOther(servers.map((server) => server.openBus("probe")));
}

/** The same check for the servers of these buses. Closes the buses. */
export async function busesHearEachOther(buses: readonly MessageBus[]): Promise<void> {
  const heard = buses.map((bus) => collect(bus, "to.all"));
  buses.forEach((bus, i) => serve(bus, `at.${i}`, "here"));
  const allRespond = async () => {
    for (const bus of buses) for (let i = 0; i < buses.length; i++) await responds(bus, `at.${i}`);
  };
  await allRespond();
  buses.forEach((bus, i) => bus.publish(bytes("to.all"), bytes(String(i))));
  const wanted = buses.map((_, i) => String(i)).join();
  await eventually(() => heard.every((list) => list.length >= buses.length) || undefined, "messages to all");
  await allRespond();
  for (const list of heard) assert.equal([...list].sort().join(), wanted);
  for (const bus of buses) await bus.close();
}

/** Helpers that leave messages unacknowledged until each becomes a dead letter. */
import assert from "node:assert/strict";
import { eventually } from "../deadline.ts";
import { order } from "../admin_client.ts";
import type { Scenario } from "../scenario.ts";
import type { ServerProcess } from "../processes/server_process.ts";

/** Server arguments that produce dead letters quickly. */
export const LIMITS = ["-max_deliver", "2", "-backoff", "200ms", "-dead_letter", "dead"];

interface Printed {
  readonly data: string;
  readonly sequence: number;
  readonly dead_letter?: { readonly channel: string; readonly sequence: number };
}

/** Returns the output of the `read` command for `count` messages. */
export async function readLetters(url: string, channel: string, count: number): Promise<Printed[]> {
  const args = ["read", channel, "--all", "--json", "--count", String(count), "--timeout", "30s", "-nats_server", url];
  const { written, errors } = await order(args);
  assert.equal(errors, "");
  return written.map((line) => JSON.parse(new TextDecoder().decode(line)));
}

const POISON = 300;

async function hasAllLetters(url: string): Promise<boolean> {
  const { code, output } = await order(["channel", "info", "dead", "--json", "-nats_server", url]);
  return code === 0 && JSON.parse(output).msgs >= 2 * POISON;
}

/**
 * Waits until `server` is storing the dead letters of {@link buryAll}. If the test was late with an earlier kill, none
 * is left to store, and the wait ends too.
 */
export async function untilBurying(server: ServerProcess, url: string): Promise<void> {
  let isBurying = false;
  await Promise.race([
    server.line(/Dead letters in channel "dead" now/).then(() => isBurying = true),
    eventually(async () => isBurying || await hasAllLetters(url) || undefined, "dead letters"),
  ]);
}

/** Publishes poison messages while `disturb` injects faults. Each must become a dead letter exactly once. */
export async function buryAll(fixture: Scenario, urlNow: () => string, disturb: () => Promise<void>): Promise<void> {
  const client = await fixture.client(urlNow(), "publisher");
  await client.subscribe("orders", { durable: "d", start: "first", manualAcks: true });
  await client.subscribe("orders", { durable: "d", queue: "q", start: "first", manualAcks: true });
  await Promise.all(Array.from({ length: POISON }, (_, i) => client.publish("orders", `poison ${i + 1}`)));
  await disturb();
  await eventually(async () => await hasAllLetters(urlNow()) || undefined, "all dead letters");
  const letters = await readLetters(urlNow(), "dead", 2 * POISON);
  const origins = letters.map(({ dead_letter: letter }) => JSON.stringify(letter));
  assert.equal(new Set(origins).size, 2 * POISON);
  const { output } = await order(["channel", "info", "dead", "--json", "-nats_server", urlNow()]);
  assert.equal(JSON.parse(output).msgs, 2 * POISON);
}

/** As {@link buryAll}, while a standalone server with this store is killed and restarted. */
export async function killWhileBurying(fixture: Scenario, store: readonly string[]): Promise<void> {
  const args = [...store, ...LIMITS];
  let { server, url } = await fixture.server(args);
  const { port } = new URL(url);
  await buryAll(fixture, () => url, async () => {
    for (let kills = 0; kills < 4; kills++) {
      await untilBurying(server, url);
      await server.kill();
      server = await fixture.launch(["-a", "127.0.0.1", "-p", port, ...args]).ready();
      url = await server.natsUrl();
    }
  });
}

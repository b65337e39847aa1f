/** `deno task cluster`: three processes from three configuration files, meshed by routes, and no other NATS server. */
import assert from "node:assert/strict";
import { portsFrom } from "../../scripts/cluster.ts";
import { eventually } from "../support/deadline.ts";
import { isOwnServer, ServerProcess } from "../support/server_process.ts";
import { claim, isFree } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

const script = decodeURIComponent(new URL("../../scripts/cluster.ts", import.meta.url).pathname);

scenario(
  "clients on any of the three nodes see the same messages, and an interrupt ends all three",
  async (fixture) => {
    const first = freeRange();
    const ports = portsFrom(first);
    const command = [Deno.execPath(), "run", "-A", "--no-check", script];
    const process = new ServerProcess([String(first), `${fixture.folder}/cluster`], { command });
    fixture.servers.push(process);
    try {
      await useCluster(fixture, ports);
    } finally {
      // Killing the script would leave its nodes behind.
      await process.terminate("SIGINT");
    }
    const output = await process.output;
    for (const name of ["a", "b", "c"]) assert.match(output, new RegExp(`^${name} \\| ended with (0|143)$`, "m"));
  },
  { ignore: !isOwnServer },
);

async function useCluster(fixture: Scenario, ports: ReturnType<typeof portsFrom>): Promise<void> {
  const roles = await eventually(
    async () => {
      const pages = await Promise.all(ports.map(({ monitor }) => page(monitor)));
      return pages.some((one) => one?.role === "Leader") && pages.every((one) => one !== undefined) ? pages : undefined;
    },
    "a leader among three nodes",
  );
  assert.deepEqual(roles.map((one) => one!.node_id), ["a", "b", "c"]);

  const clients = await Promise.all(
    ports.map(({ client }, i) => fixture.client(`nats://127.0.0.1:${client}`, `client-${i}`)),
  );
  const subscriptions = await Promise.all(clients.map((client) => client.subscribe("foo", { start: "first" })));
  for (const [i, client] of clients.entries()) await client.publish("foo", `from ${i}`);
  for (const subscription of subscriptions) {
    const messages = await subscription.takeDistinct(3);
    assert.deepEqual(messages.map(({ sequence, text }) => [sequence, text]), [[1, "from 0"], [2, "from 1"], [
      3,
      "from 2",
    ]]);
  }
  for (const client of clients) await client.close();
}

interface Page {
  readonly role: string;
  readonly node_id: string;
}

async function page(port: number): Promise<Page | undefined> {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/streaming/serverz`, { signal: AbortSignal.timeout(2000) });
    const text = await response.text();
    return response.ok ? JSON.parse(text) as Page : undefined;
  } catch {
    return undefined;
  }
}

/** Returns a base port for which all ports that the script derives are free, and outside other test modules' ranges. */
function freeRange(): number {
  const wanted = (first: number) => portsFrom(first).flatMap(({ client, monitor, route }) => [client, monitor, route]);
  for (let first = 8_000; first < 10_000; first += 10) if (claim(first) && wanted(first).every(isFree)) return first;
  throw new Error("no ports for the script");
}

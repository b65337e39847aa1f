/**
 * Three hosts, each with one configuration file of NATS and streaming settings and no other NATS server, lost one after
 * the other.
 */
import assert from "node:assert/strict";
import { configuration } from "../../../scripts/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { isOwnServer, type ServerProcess } from "../../support/processes/server_process.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";
import type { Received, StanClient, StanSubscription } from "../../support/stan/stan_client.ts";
import { freePorts } from "../../support/ports.ts";

const names = ["a", "b", "c"];

interface Host {
  readonly url: string;
  readonly file: string;
  process: ServerProcess;
}

scenario(
  "each of three hosts is killed in turn: clients of the others go on, and nothing acknowledged is lost",
  async (fixture) => {
    const hosts = startHosts(fixture);
    const published: string[] = [];
    for (const [i, host] of hosts.entries()) {
      const other = hosts[(i + 1) % hosts.length]!;
      const client = await connect(fixture, other, `publisher-${i}`);
      await publish(client, published, 20);
      await host.process.kill();
      await publish(client, published, 20);
      host.process = fixture.launch(["-c", host.file]);
      const back = await connect(fixture, host, `back-${i}`);
      await publish(back, published, 10);
      await back.close();
      await client.close();
    }
    for (const [i, host] of hosts.entries()) {
      const client = await connect(fixture, host, `reader-${i}`);
      const subscription = await client.subscribe("foo", { start: "first" });
      const got = distinct(await readTo(subscription, published.at(-1)!));
      assert.deepEqual(got.map(({ sequence }) => sequence), got.map((_, at) => at + 1));
      // A retried message may be stored twice, if only its first ack was lost.
      assert.deepEqual([...new Set(got.map(({ text }) => text))], published);
      await client.close();
    }
  },
  { ignore: !isOwnServer },
);

async function readTo(subscription: StanSubscription, last: string): Promise<Received[]> {
  const got: Received[] = [];
  while (got.at(-1)?.text !== last) got.push(...await subscription.take(1));
  return got;
}

/** Removes duplicates, because a leader change may redeliver any message. */
function distinct(got: readonly Received[]): Received[] {
  const sequences = new Set<number>();
  return got.filter(({ sequence }) => !sequences.has(sequence) && sequences.add(sequence));
}

function startHosts(fixture: Scenario): Host[] {
  const free = freePorts(9);
  const ports = names.map((_, i) => ({ client: free[i]!, monitor: free[3 + i]!, route: free[6 + i]! }));
  return names.map((name, i) => {
    const file = `${fixture.folder}/${name}.conf`;
    Deno.writeTextFileSync(file, configuration(i, ports, fixture.folder));
    return { url: `nats://127.0.0.1:${ports[i]!.client}`, file, process: fixture.launch(["-c", file]) };
  });
}

/** A client of one host, once there is a leader that this host reaches. */
function connect(fixture: Scenario, host: Host, clientId: string): Promise<StanClient> {
  let tries = 0;
  return eventually(
    () =>
      fixture.client(host.url, `${clientId}-${++tries}`, { connectTimeout: 3_000, ackTimeout: 3_000 }).catch(() =>
        undefined
      ),
    `a client of ${host.url}`,
  );
}

/** Publishes sequentially, and retries a message that is not acknowledged because there is no leader. */
async function publish(client: StanClient, published: string[], count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const text = String(published.length + 1);
    await eventually(() => client.publish("foo", text).then(() => true, () => undefined), "an acknowledgement");
    published.push(text);
  }
}

/** Two nodes of this platform and one of another. OTHER_PLATFORM_SERVER names the command of that one. */
import assert from "node:assert/strict";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { messageCount, open } from "../smoke/clients.ts";
import { AWKWARD_NAMES } from "../support/store/awkward_names.ts";
import { eventually } from "../support/deadline.ts";
import { freePorts } from "../support/ports.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import type { ServerProcess } from "../support/processes/server_process.ts";
import { reportSkip } from "../support/skips.ts";

const other = Deno.env.get("OTHER_PLATFORM_SERVER");
if (other === undefined) reportSkip("the mixed cluster; run it with `deno task test:platforms`");

const NODES = ["other", "a", "b"];

/** Returns the function that starts a node. */
function configure(test: Scenario): (name: string) => ServerProcess {
  const [routes, pages] = [freePorts(NODES.length), freePorts(NODES.length)];
  const urls = routes.map((port) => `nats://127.0.0.1:${port}`);
  for (const [i, name] of NODES.entries()) {
    Deno.writeTextFileSync(
      `${test.folder}/${name}.conf`,
      `server_name: ${name}, listen: "127.0.0.1:-1", http: "127.0.0.1:${pages[i]}"
      jetstream { store_dir: "${name}" }
      cluster { name: mixed, listen: "127.0.0.1:${routes[i]}", routes: ${JSON.stringify(urls.toSpliced(i, 1))} }`,
    );
  }
  return (name) => test.launch(["-c", `${name}.conf`], name === "other" && other ? { command: [other] } : {});
}

/** Repeats a request, as an application does during a fail-over. */
function retried<T>(request: () => Promise<T>): Promise<T> {
  return eventually(() => request().catch(() => undefined), "a reply of the cluster");
}

scenario("a cluster with a node of another platform survives the kill of each node in turn", async (test) => {
  const start = configure(test);
  const nodes = new Map(NODES.map((name) => [name, start(name)]));
  const connectTo = async (name: string) => await open(test, await nodes.get(name)?.natsUrl() ?? "");
  const allHold = (count: number) =>
    eventually(async () => {
      const counts = await Promise.all([...nodes.values()].map(messageCount));
      return counts.every((each) => each === count) || undefined;
    }, `${count} messages on every node`);

  const first = await connectTo("a");
  const { streams } = await jetstreamManager(first, { checkAPI: false });
  for (const [i, subject] of AWKWARD_NAMES.entries()) {
    await retried(() => streams.add({ name: `S${i}`, subjects: [subject], num_replicas: 3 }));
  }
  for (const [round, victim] of NODES.entries()) {
    await nodes.get(victim)?.kill();
    const client = jetstream(await connectTo(victim === "a" ? "b" : "a"));
    for (const subject of AWKWARD_NAMES) {
      await retried(() => client.publish(subject, `without ${victim}`, { msgID: victim }));
    }
    nodes.set(victim, start(victim));
    await allHold((round + 1) * AWKWARD_NAMES.length);
  }

  // The other platform's node recovers from its own files once more.
  await nodes.get("other")?.kill();
  nodes.set("other", start("other"));
  await allHold(NODES.length * AWKWARD_NAMES.length);
  const reader = await jetstreamManager(await connectTo("other"), { checkAPI: false });
  for (const [i, subject] of AWKWARD_NAMES.entries()) {
    for (const [round, victim] of NODES.entries()) {
      const message = await retried(() => reader.streams.getMessage(`S${i}`, { seq: round + 1 }));
      assert.deepEqual([message?.subject, message?.string()], [subject, `without ${victim}`]);
    }
  }
}, { ignore: other === undefined });

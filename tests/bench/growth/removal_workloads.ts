/** Workloads in which one request changes much of a large stream. */
import { eventually } from "../../support/deadline.ts";
import { header } from "./message_workloads.ts";
import type { Run, Workload } from "./workload.ts";

const SUBJECTS = 1_000;

/** Fills a new stream, and measures `request` until at most `left` messages remain. */
async function removal(run: Run, row: string, config: object, left: number, request: () => Promise<unknown>) {
  const { servers, client, figures, size } = run;
  await client.createStream("S", config);
  if ("retention" in config) await client.createConsumer("S", "C");
  await client.publish(size, (i) => `S.${i % 2 === 0 ? "half" : i % (2 * SUBJECTS)}`);
  const remove = async () => {
    await request();
    await eventually(async () => (await client.state("S")).messages <= left || undefined, "the removal");
  };
  figures.cost(row, await servers.costOf(remove));
  await client.api("STREAM.DELETE.S");
}

async function lowerLimits(run: Run): Promise<void> {
  const lower = (limit: object, left: number) =>
    removal(run, `lower ${Object.keys(limit)[0]}`, {}, left, () => run.client.updateStream("S", limit));
  await lower({ max_msgs: 10 }, 10);
  await lower({ max_bytes: 1_000 }, 10);
  await lower({ max_msgs_per_subject: 1 }, SUBJECTS + 1);
  await lower({ max_age: 1e9, duplicate_window: 1e9 }, 0);
}

async function rollups(run: Run): Promise<void> {
  const rollUp = (scope: string, left: number) =>
    removal(run, `roll up ${scope}`, { allow_rollup_hdrs: true }, left, () => {
      return run.client.publish(1, () => "S.half", { headers: () => header("Nats-Rollup", scope) });
    });
  await rollUp("all", 1);
  await rollUp("sub", run.size / 2 + 1);
}

async function purges(run: Run): Promise<void> {
  const purge = (row: string, request: object, left: number) =>
    removal(run, row, {}, left, () => run.client.api("STREAM.PURGE.S", request));
  await purge("purge by a wildcard", { filter: "S.*", keep: 1 }, 1);
  await purge("purge every other message", { filter: "S.half" }, run.size / 2);
}

/** Fails if a removal makes the leader step down. */
async function replicatedRemovals(run: Run): Promise<void> {
  const { servers: { nodes }, client } = run;
  const stepdowns = () =>
    nodes.flatMap(({ process }) => process.lines).filter((line) => /stepdown actions/.test(line)).length;
  const withoutElection = (request: () => Promise<unknown>) => async () => {
    const before = stepdowns();
    await request();
    // The election that a stall causes begins within a heartbeat timeout.
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    if (stepdowns() > before) throw new Error("the removal has caused an election");
  };
  const purge = () => client.api("STREAM.PURGE.S", { filter: "S.*", keep: 1 });
  await removal(run, "purge by a wildcard", {}, 1, withoutElection(purge));
  const lower = () => client.updateStream("S", { max_msgs_per_subject: 1 });
  await removal(run, "lower max_msgs_per_subject", {}, SUBJECTS + 1, withoutElection(lower));
}

async function lostInterest(run: Run): Promise<void> {
  const { client } = run;
  await removal(run, "delete the consumer", { retention: "interest" }, 0, () => client.api("CONSUMER.DELETE.S.C"));
}

async function oneSubject({ servers, client, figures, size }: Run): Promise<void> {
  const update = (changes: object) => servers.costOf(() => client.updateStream("S", changes));
  await client.createStream("S", { subjects: ["S"] });
  await client.publish(size * 1.5, () => "S");
  figures.cost("lower max_bytes by a third", await update({ max_bytes: (await client.state("S")).bytes / 1.5 }));
  figures.cost("add a subject", await update({ subjects: ["S", "T"] }));
}

export const REMOVAL_WORKLOADS: readonly Workload[] = [
  { name: "limits", unit: "messages", size: 100_000, run: lowerLimits },
  { name: "one subject", unit: "messages", size: 100_000, run: oneSubject },
  { name: "rollups", unit: "messages", size: 100_000, run: rollups },
  { name: "filtered purges", unit: "messages", size: 100_000, run: purges },
  { name: "replicated removals", unit: "messages", size: 100_000, nodes: 3, run: replicatedRemovals },
  { name: "interest", unit: "messages", size: 100_000, run: lostInterest },
];

/** The differences from nats-server in batches and counters: deliberate ones, and its faults. */
import type { Step } from "./history.ts";
import { at, type Sighting } from "./sighting.ts";

/** The errors that the leader finds before it proposes a batch. */
const FOUND_FIRST = [10168, 10169, 10170, 10171];

export const PUBLISH_DIFFERENCES = [
  {
    name: "a ping also acknowledges the refused messages of a fast batch with gaps, so that its publisher cannot stall",
    diverges: true,
    matches: ({ step, path, expected, actual }: Sighting) =>
      /\.ok\.\d+\.4$/.test(firstMessage(step)?.fast ?? "") && path === "received.fast.0.seq" &&
      Number(actual) > Number(expected),
  },
  {
    name: "an atomic batch that is refused for two reasons may be told the other one",
    matches: ({ step, path, oracle, ours }: Sighting) =>
      firstMessage(step)?.fields["Nats-Batch-Commit"] !== undefined && path.startsWith("received.reply.0.error.") &&
      at(oracle, "received.reply.0.error") !== undefined &&
      FOUND_FIRST.includes(at(ours, "received.reply.0.error.err_code") as number),
  },
  {
    name: "for a fast batch's expected sequence, nats-server counts the messages of a refused atomic batch",
    diverges: true,
    matches: ({ step, path, before }: Sighting) =>
      firstMessage(step)?.fields["Nats-Expected-Last-Sequence"] !== undefined && path.startsWith("received.fast") &&
      before.some((earlier) => firstMessage(earlier)?.fields["Nats-Batch-Commit"] !== undefined),
  },
  {
    name: "nats-server never ends a fast batch with gaps in which a refused message is repeated",
    diverges: true,
    matches: ({ step, path, expected, ours }: Sighting) =>
      /\.ok\./.test(firstMessage(step)?.fast ?? "") && path === "received.fast" && expected === undefined &&
      Number(at(ours, "received.fast.0.count")) >= Number(firstMessage(step)!.fast!.split(".")[3]),
  },
] as const;

function firstMessage(step: Step) {
  return step.kind === "publish" ? step.messages[0] : undefined;
}

/** `doctor`: prints the problems of a running server or cluster, each with its cause and its remedy. */
import { type Clock, sleep } from "../../ports/clock.ts";
import {
  bySeverity,
  type Diagnosis,
  type Examined,
  type Finding,
  type FindingCode,
} from "../../protocol/monitoring/diagnosis.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed } from "../command.ts";
import { NO_REPLY } from "./admin_client.ts";
import { durationOf, type Invocation, singleCommand } from "./operator_command.ts";
import { shown } from "./table.ts";

/** The exit code if there is an error or a warning. */
export const UNHEALTHY = 3;
/** The findings that end by themselves once every node, hub and origin runs. */
const TRANSIENT: readonly FindingCode[] = [
  "no_leader",
  "node_silent",
  "node_behind",
  "route_down",
  "declaration_pending",
  "leaf_disconnected",
  "bridge_disconnected",
  "source_silent",
  "source_failing",
  "source_lagging",
  "host_offline",
  "host_behind",
];
/** A running node announces its release within this time. An upgrade that is pending for longer needs the operator. */
const ANNOUNCEMENT_TIME: Millis = 5_000;
export const RETRY_PAUSE: Millis = 250;

export const doctor = singleCommand({
  name: "doctor",
  usage: "[<stream or channel> [<consumer or durable>]]",
  summary: "Explain why consumers are stuck, and check the health of streams, limits and nodes",
  details: [
    "",
    "Each finding has a cause and a remedy. A notice, such as a pause, may be intended.",
    `The exit code is ${UNHEALTHY} if there is an error or a warning. A missing leader is reported after 5s.`,
    "--wait also waits for nodes, hubs and origins that are down or behind.",
  ],
  words: [0, 2],
  wait: "5s",
  async run(call) {
    const wait = durationOf(call.option("wait") ?? "0s");
    const diagnosis = await examineUntilSettled(() => examine(call), call.clock, wait).catch((error: unknown) => {
      if (error instanceof CommandFailed && error.code === NO_REPLY) {
        call.tell({ findings: [noReply(call)] }, textOf(noReply(call)));
      }
      throw error;
    });
    const { findings, omitted, examined } = diagnosis;
    const problems = findings.filter(({ level }) => level !== "notice").length;
    const more = omitted === 0 ? [] : [`${omitted} more findings are not shown: name a stream.`];
    const summary = `Examined ${examinedText(examined)}${problems === 0 ? ": no problems" : ""}.`;
    call.tell(diagnosis, [...findings.map(textOf), ...more, summary].join("\n\n"));
    if (problems > 0) throw new CommandFailed(`${counted(problems, "problem")} found`, false, UNHEALTHY);
  },
});

/**
 * Repeats the examination while a finding is transient, for at most `wait`. A result without problems also needs a
 * heartbeat that each origin has sent since the start; an origin that sends none becomes a finding within seconds.
 */
export async function examineUntilSettled(
  examine: () => Promise<Diagnosis>,
  clock: Clock,
  wait: Millis,
): Promise<Diagnosis> {
  const start = clock.now();
  const end = start + wait;
  let settledAt: Millis | undefined;
  for (;;) {
    const elapsed = clock.now() - start;
    const diagnosis = await examine();
    const isStale = (diagnosis.contact_age ?? -1) > elapsed &&
      diagnosis.findings.every(({ level }) => level === "notice");
    const codes = diagnosis.findings.map(({ code }) => code);
    const now = clock.now();
    settledAt = codes.some((code) => TRANSIENT.includes(code)) ? undefined : settledAt ?? now;
    const grace = codes.includes("upgrade_pending") ? ANNOUNCEMENT_TIME : 0;
    if (!isStale && (now >= end || (settledAt !== undefined && now - settledAt >= grace))) return diagnosis;
    await sleep(clock, RETRY_PAUSE);
  }
}

/** With partitioning, the diagnoses of all servers are merged. */
async function examine({ admin, words: [name, consumer] }: Invocation): Promise<Diagnosis> {
  const replies = name === undefined
    ? await admin.askAll<Diagnosis>("doctor.info", {})
    : [await admin.ask<Diagnosis>("doctor.info", { name, consumer })];
  const sum = (of: (reply: Diagnosis) => number) => replies.reduce((total, reply) => total + of(reply), 0);
  const total = (key: keyof Examined) => sum(({ examined }) => examined[key]);
  const ages = replies.flatMap(({ contact_age: age }) => age ?? []);
  return {
    ...ages.length > 0 && { contact_age: Math.max(...ages) },
    findings: replies.flatMap(({ findings }) => findings).sort(bySeverity),
    omitted: sum(({ omitted }) => omitted),
    examined: {
      ...{ nodes: total("nodes"), streams: total("streams"), consumers: total("consumers") },
      ...{ channels: total("channels"), subscriptions: total("subscriptions") },
    },
  };
}

/** Only a leader replies to admin commands, so the command itself makes this finding. */
function noReply({ admin }: Invocation): Finding {
  return {
    code: "no_leader",
    level: "error",
    about: `cluster ${JSON.stringify(admin.clusterId)}`,
    cause: "NATS is reachable, but no leader replies. A cluster needs a majority of its nodes.",
    remedy:
      "Start the stopped nodes; the log of a running one names them. If all are running, check -cid, and log in " +
      "to the streaming account. The system account serves only if a second account has JetStream.",
  };
}

function textOf({ level, about, cause, remedy }: Finding): string {
  return [`${level.toUpperCase()}: ${about}`, `  Cause:  ${cause}`, `  Remedy: ${remedy}`].map(shown).join("\n");
}

/** Channels and subscriptions are mentioned only where STAN is in use. */
function examinedText({ nodes, streams, consumers, channels, subscriptions }: Examined): string {
  const hasStan = channels + subscriptions > 0;
  return [
    counted(nodes, "node"),
    ...streams > 0 || !hasStan ? [counted(streams, "stream"), counted(consumers, "consumer")] : [],
    ...hasStan ? [counted(channels, "channel"), counted(subscriptions, "subscription")] : [],
  ].join(", ");
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

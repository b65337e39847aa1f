/** Examines a server for `doctor` and `/metrics`. The status page calls the same functions for the rows that it shows. */
import type { Clock } from "../../ports/clock.ts";
import { bySeverity, type Diagnosis, type DiagnosisScope, type Finding } from "../../protocol/monitoring/diagnosis.ts";
import { isAccountChannel } from "../../protocol/jetstream/account_channels.ts";
import { type Refusal, refused } from "../../protocol/operations/outcomes.ts";
import type { Channel, Subscription } from "../../streaming/mod.ts";
import { conditionOf } from "../../streaming/inspection.ts";
import { diagnoseSubscription } from "./consumer_diagnosis.ts";
import { diagnoseDevices } from "./device_reports.ts";
import { diagnoseFleet } from "./fleet_reports.ts";
import { diagnoseMqtt } from "./mqtt_diagnosis.ts";
import type { Monitored } from "./pages.ts";
import { diagnoseAccounts, diagnoseNodes, diagnoseStorage, reportedProblems } from "./server_diagnosis.ts";
import { mergeOutages } from "./outages.ts";
import { contactAge, diagnoseStream } from "./stream_diagnosis.ts";
import { diagnoseWithheld } from "./withheld_diagnosis.ts";
import { placeOf } from "./wording.ts";
import { Pauses } from "../../ports/time_slices.ts";

/** The most findings in a diagnosis. */
const FINDINGS_MAX = 1_000;

const OTHER_ACCOUNTS: Finding = {
  code: "not_examined",
  level: "notice",
  about: "other accounts",
  cause: "Their streams, limits and MQTT queues were not examined.",
  remedy: "Log in as a user of the system account, or open the status page.",
};

/** The server's own findings are always included, because they can be the cause of a consumer's. */
export async function diagnose(
  server: Monitored,
  scope: DiagnosisScope,
  clock: Clock,
  asksOrigins = false,
): Promise<Diagnosis | Refusal> {
  const channels = channelsIn(server, scope);
  if (!Array.isArray(channels)) return channels;
  const findings: Finding[] = [];
  if (scope.name === "" && channels.length < server.streaming.channels.size) findings.push(OTHER_ACCOUNTS);
  const nodes = server.cluster?.members.length ?? 1;
  const examined = { nodes, streams: 0, consumers: 0, channels: 0, subscriptions: 0 };
  let age = -1;
  const pauses = new Pauses(clock);
  // Other work runs meanwhile, and may delete what is yet to be examined.
  const exists = (channel: Channel) => server.streaming.channels.get(channel.name) === channel;
  for (const channel of channels) {
    if (pauses.isDue) await pauses.pause();
    if (!exists(channel)) continue;
    examined[channel.stream === undefined ? "channels" : "streams"]++;
    if (asksOrigins && channel.stream !== undefined) server.jetstream?.askOrigins?.(channel);
    for (const finding of diagnoseStream(server, channel)) findings.push(finding);
    age = Math.max(age, contactAge(server, channel));
    for (const subscription of [...channel.subscriptions.values()].filter((each) => isIn(each, scope))) {
      if (pauses.isDue) await pauses.pause();
      if (!exists(channel) || channel.subscriptions.get(subscription.id) !== subscription) continue;
      examined[subscription.consumer === undefined ? "subscriptions" : "consumers"]++;
      const first = server.stores.get(channel.name)?.messages.first ?? 0;
      findings.push(...diagnoseSubscription(server, subscription, conditionOf(subscription, first, server.leader)));
    }
  }
  // Another stream's loss is no problem of the stream that was named.
  const withLosses = scope.name === "" || findings.some(({ code }) => code === "missed");
  findings.unshift(...serverFindings(server, scope.isSystem, withLosses));
  const shown = scope.name === "" ? mergeOutages(findings) : findings;
  const omitted = Math.max(0, shown.length - FINDINGS_MAX);
  return {
    findings: shown.sort(bySeverity).slice(0, FINDINGS_MAX),
    omitted,
    examined,
    ...age >= 0 && { contact_age: age },
  };
}

function channelsIn({ streaming }: Monitored, scope: DiagnosisScope): Channel[] | Refusal {
  const { name, consumer, isSystem } = scope;
  const isVisible = (channel: Channel) => isSystem || !isAccountChannel(channel.name);
  if (name === "") return [...streaming.channels.values()].filter(isVisible);
  const channel = streaming.streams.get(name) ?? streaming.channels.get(name);
  if (channel === undefined || !isVisible(channel)) {
    return refused(`there is no stream or channel ${JSON.stringify(name)}`);
  }
  if (consumer === "" || channel.subscriptions.values().some((each) => isIn(each, scope))) return [channel];
  const kind = channel.stream === undefined ? "subscription" : "consumer";
  return refused(`${placeOf(channel)} has no ${kind} ${JSON.stringify(consumer)}`);
}

function isIn({ id, durableName, group }: Subscription, { consumer: name }: DiagnosisScope): boolean {
  // The ephemeral consumer of a mirror or source is in no list of consumers, and the copy reports its own problems.
  if (name === "") return group?.consumer?.config.direct !== true;
  if (name === String(id) || name === durableName) return true;
  return group !== undefined && (group.consumer?.name === name || group.name.split(":").includes(name));
}

/** Only the system account learns the names and the usage of other accounts. */
function serverFindings(server: Monitored, isSystem: boolean, withLosses: boolean): Finding[] {
  const hidesNames = !isSystem && server.streaming.channels.keys().some(isAccountChannel);
  const cause =
    "The details can name other accounts' streams, so only the system account and the status page get them.";
  const isIncluded = (account: string) => isSystem || account === server.account;
  return [
    ...reportedProblems(server, withLosses ? [] : ["missed"]).map((finding) =>
      hidesNames ? { ...finding, cause } : finding
    ),
    ...diagnoseNodes(server),
    ...diagnoseStorage(server),
    ...diagnoseAccounts(server, isIncluded),
    ...diagnoseMqtt(server, isIncluded),
    ...diagnoseWithheld(server, isIncluded),
    ...diagnoseDevices(server, isIncluded),
    ...diagnoseFleet(server, isIncluded),
  ];
}

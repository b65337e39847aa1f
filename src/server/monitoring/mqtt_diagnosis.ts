/** Finds the problems of the MQTT broker: queues that miss messages, and limits that are near. */
import type { AccountStatus, BrokerLimits, FullQueue } from "../../ports/mqtt.ts";
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { formatBytes } from "../../protocol/measures.ts";
import { diagnoseBridge } from "./bridge_reports.ts";
import type { Monitored } from "./pages.ts";
import { counted, NEAR } from "./wording.ts";
import { adminCommand } from "../../protocol/monitoring/remedies.ts";

/** `isIncluded` selects the accounts by name. Only the leader has sessions. */
export function diagnoseMqtt({ mqtt }: Monitored, isIncluded: (account: string) => boolean): Finding[] {
  const status = mqtt?.status;
  if (status === undefined) return [];
  const bridges = status.bridges.filter(({ account }) => isIncluded(account)).flatMap(diagnoseBridge);
  return bridges.concat(
    status.accounts.filter(({ account }) => isIncluded(account)).flatMap((each) => [
      ...nearLimits(each, status.limits),
      ...(each.usedShare < NEAR ? [] : [shareFinding(each)]),
      ...each.fullQueues.map((queue) => queueFinding(each.account, queue)),
    ]),
  );
}

function queueFinding(account: string, queue: FullQueue): Finding {
  const { clientId, isConnected, messages, bytes, limit, isFull, missed } = queue;
  const contents = `${counted(messages, "message", "messages")} (${formatBytes(bytes)})`;
  const loss = missed === 0 ? "" : ` It has missed ${counted(missed, "message", "messages")}.`;
  const removal = adminCommand("session rm", [clientId], account === "$G" ? [] : ["--account", account]);
  const step = isConnected
    ? "Make the client acknowledge its messages"
    : `Connect the client, remove its session with ${removal}`;
  return {
    code: isFull ? "queue_full" : "limit_near",
    level: "warning",
    about: `MQTT client ${JSON.stringify(clientId)} of account ${JSON.stringify(account)}`,
    cause: `Its queue holds ${contents}. At ${limit}, it misses new messages.${loss}`,
    remedy: `${step}, or raise ${limit} and ${limit === "the memory limit" ? "restart" : "reload"}.`,
  };
}

function shareFinding({ account, usedShare }: AccountStatus): Finding {
  return {
    code: "limit_near",
    level: "warning",
    about: `account ${JSON.stringify(account)}`,
    cause:
      `Its MQTT sessions, subscriptions and wills take ${Math.floor(100 * usedShare)} % of its share of the memory. ` +
      "At the limit, new ones are refused.",
    remedy: "Remove the sessions that are not needed, or raise the memory limit and restart.",
  };
}

function nearLimits({ account, sessions, retainedMessages }: AccountStatus, limits: BrokerLimits): Finding[] {
  const near = (used: number, limit: number, what: string, key: string): Finding[] =>
    used < NEAR * limit || used === 0 ? [] : [{
      code: "limit_near",
      level: "warning",
      about: `account ${JSON.stringify(account)}`,
      cause: `It has ${used} of ${limit} ${what}. At ${key}, new ones are refused.`,
      remedy: `Remove those that are not needed, or raise ${key} and reload.`,
    }];
  return [
    ...near(sessions, limits.maxSessions, "MQTT sessions", "max_sessions"),
    ...near(retainedMessages, limits.maxRetained, "retained messages", "max_retained_messages"),
  ];
}

/** `cluster can-stop`: the gate of a rolling restart. It asks only whether the others keep a quorum without one node. */
import { sleep } from "../../ports/clock.ts";
import type { ClusterPage } from "../../ports/journal.ts";
import type { Diagnosis, Finding, FindingCode } from "../../protocol/monitoring/diagnosis.ts";
import { traitsOf } from "../../protocol/monitoring/alarms.ts";
import { alarmOf } from "../../protocol/monitoring/older_alarms.ts";
import { CommandFailed } from "../command.ts";
import { RETRY_PAUSE, UNHEALTHY } from "./doctor.ts";
import { durationOf, type Verb } from "./operator_command.ts";
import { shown } from "./table.ts";

const BLOCKING: readonly FindingCode[] = ["no_leader", "node_silent", "node_behind", "route_down"];

export const canStop: Verb = {
  name: "can-stop",
  usage: "",
  summary: `Exit with 0 if any one node may stop now, and otherwise with ${UNHEALTHY}; --wait waits for that`,
  words: [0, 0],
  async run(call) {
    const { admin, clock } = call;
    for (const end = clock.now() + durationOf(call.option("wait") ?? "0s");; await sleep(clock, RETRY_PAUSE)) {
      const { cluster } = await admin.ask<{ cluster: ClusterPage }>("cluster.info", {});
      const reasons = reasonsToWait(cluster, (await admin.ask<Diagnosis>("doctor.info", {})).findings);
      if (reasons.length === 0) return call.tell({ can_stop: true, reasons }, "Any one node may stop.");
      if (clock.now() < end) continue;
      call.tell({ can_stop: false, reasons }, reasons.map(shown).join("\n"));
      throw new CommandFailed("do not stop a node now", false, UNHEALTHY);
    }
  },
};

export function reasonsToWait(
  { members, alarms, alarm_details: details }: Pick<ClusterPage, "members" | "alarms" | "alarm_details">,
  findings: readonly Finding[],
): string[] {
  const voters = members.filter(({ voter }) => voter);
  return [
    ...voters.length < 3 ? [`cluster: It needs 3 voters to keep its quorum, and has ${voters.length}.`] : [],
    ...findings.filter(({ code }) => BLOCKING.includes(code)).map(({ about, cause }) => `${about}: ${cause}`),
    ...voters.filter(({ disk }) => disk === "full").map(({ id }) => `node ${JSON.stringify(id)}: Its disk is full.`),
    ...alarms.filter((text) => traitsOf(alarmOf(text, details)).blocksRestart),
  ];
}

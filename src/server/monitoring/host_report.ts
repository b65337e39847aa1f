/** What an edge host tells its hub about itself. */
import type { Clock } from "../../ports/clock.ts";
import type { ReportHost } from "../../ports/mqtt_fleet.ts";
import { diagnose } from "./diagnosis.ts";
import type { Monitored } from "./pages.ts";

/** The remote of another account's bridge must not learn the names in the streaming account, and gets only the codes. */
export async function hostReport(server: Monitored, account: string, clock: Clock): ReturnType<ReportHost> {
  const diagnosis = await diagnose(server, { name: "", consumer: "", isSystem: false }, clock);
  const problems = "findings" in diagnosis ? diagnosis.findings.filter(({ level }) => level !== "notice") : [];
  const [fullest] = server.places.toSorted((a, b) => a.free - b.free);
  const { memory, memoryLimit } = server.memory ?? {};
  return {
    ...fullest && { disk_free: fullest.free, disk_size: fullest.size },
    ...memory !== undefined && { memory },
    ...memoryLimit !== undefined && { memory_limit: memoryLimit },
    devices: server.mqtt?.status.accounts.find((each) => each.account === account)?.connected ?? 0,
    problems: problems.length,
    findings: problems.map(({ code, about, cause }) =>
      account === server.account ? { code, about, cause } : { code, about: "", cause: "" }
    ),
  };
}

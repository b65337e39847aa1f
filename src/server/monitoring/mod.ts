/**
 * Monitoring: the status page, the `/streaming` pages, metrics, the diagnosis, and the start-up log lines.
 * Knows the streaming state and the stores, and only reads them.
 * Must not know request handling or consensus; the caller passes in the leadership state.
 */
import type { Awaitable } from "../../protocol/units.ts";

export { clusterLines, identityLines, limitsTable, subjectLines } from "./banner.ts";
export { healthOf, leaderHealthOf, STARTING } from "./health.ts";
export type { History, Sampled } from "./history.ts";
export { MessageTimes } from "./message_times.ts";
export type { LimitsPage, Monitored } from "./pages.ts";
export { Rates } from "./rates.ts";
export { type StartupProblem, StartupProblems } from "./startup_problems.ts";

export type Reports = typeof import("./reports.ts");

let reports: Reports | undefined;

/** Returns at once after the first call has resolved. */
export function loadReports(): Awaitable<Reports> {
  return reports ?? import("./reports.ts").then((loaded) => reports = loaded);
}

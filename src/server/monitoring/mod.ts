/**
 * Monitoring: the status page, the `/streaming` pages, metrics, the diagnosis, and the start-up log lines.
 * Knows the streaming state and the stores, and only reads them.
 * Must not know request handling or consensus; the caller passes in the leadership state.
 */
export { clusterLines, identityLines, limitsTable, subjectLines } from "./banner.ts";
export { diagnose } from "./diagnosis.ts";
export { healthOf } from "./health.ts";
export { MessageTimes } from "./message_times.ts";
export { metricsPage } from "./metrics.ts";
export { NATS_PAGES } from "./nats_metrics.ts";
export { errorPage, type LimitsPage, type Monitored, STREAMING_LISTS, streamingPage } from "./pages.ts";
export { Rates } from "./rates.ts";
export { type StartupProblem, StartupProblems } from "./startup_problems.ts";
export { statusPage } from "./status.ts";
export { statusFile } from "./status_files.ts";

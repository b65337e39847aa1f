/**
 * What the operator sees: the `/streaming` pages, and the lines that a server logs when it starts.
 * Knows the streaming state and the stores, to read them.
 * Must not know requests, agreement or who leads, but for the words it is given.
 */
export { clusterLines, identityLines, limitsTable, subjectLines } from "./banner.ts";
export { healthOf } from "./health.ts";
export { MessageTimes } from "./message_times.ts";
export { metricsPage } from "./metrics.ts";
export { NATS_PAGES } from "./nats_metrics.ts";
export { errorPage, type LimitsPage, type Monitored, streamingPage } from "./pages.ts";
export { Rates } from "./rates.ts";
export { type StartupProblem, StartupProblems } from "./startup_problems.ts";
export { statusPage } from "./status.ts";
export { statusFile } from "./status_files.ts";

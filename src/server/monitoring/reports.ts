/** The pages and the diagnosis. A server without a monitoring port loads them at its first diagnosis. */
export { diagnose } from "./diagnosis.ts";
export { hostReport } from "./host_report.ts";
export { metricsPage } from "./metrics.ts";
export { NATS_PAGES } from "./nats_metrics.ts";
export { errorPage, STREAMING_LISTS, streamingPage } from "./pages.ts";
export { statusPage } from "./status.ts";
export { statusFile } from "./status_files.ts";
export { History } from "./history.ts";

/**
 * One streaming server: it receives requests, admits and commits them, and performs their effects.
 * Knows the ports, the protocol and the streaming machine.
 * Must not know which store, journal or NATS is plugged in.
 */
export {
  clusterLines,
  diagnose,
  errorPage,
  healthOf,
  identityLines,
  type LimitsPage,
  limitsTable,
  MessageTimes,
  metricsPage,
  type Monitored,
  NATS_PAGES,
  Rates,
  type StartupProblem,
  StartupProblems,
  statusFile,
  statusPage,
  STREAMING_LISTS,
  streamingPage,
  subjectLines,
} from "./monitoring/mod.ts";
export {
  type FaultTolerance,
  loadFaultTolerance,
  loadPartitions,
  type Partitions,
  refuseDuplicateServer,
  watchForDuplicateServer,
} from "./modes/mod.ts";
export { StreamingServer } from "./server.ts";
export type { ServerDependencies, ServerSettings } from "./server_dependencies.ts";

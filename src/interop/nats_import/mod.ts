/**
 * Imports the streams that nats-servers left in their `store_dir`: verifies them, decides what to take from which server, and
 * hands each stream to a loader. The old directories are only read.
 * Knows nats-server's directory layout, stream configurations, and a message bus between the nodes of a cluster.
 * Must not know the journal, the store or the options: it sees the server as an {@link ImportTarget}.
 */
export { ClusterImport } from "./cluster_import.ts";
export { fingerprintOf } from "./directory.ts";
export { checkPlan, ImportStopped, type ImportTarget, runImport } from "./import_run.ts";
export { LocalSource } from "./inventory.ts";
export { planImport } from "./plan.ts";
export { Progress } from "./progress.ts";

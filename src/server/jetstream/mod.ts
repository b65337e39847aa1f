/**
 * JetStream's dialect: requests become operations like those of STAN clients, and a channel is a stream. Loaded where wanted.
 * Knows the ports, the protocol, the streaming machine, and the rooms that requests pass.
 * Must not know configuration, nor how NATS brings messages under other subjects.
 */
export { JetStream, type JetStreamDependencies } from "./jetstream.ts";
export type { PageQuery } from "./page.ts";

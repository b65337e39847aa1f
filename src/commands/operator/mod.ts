/**
 * Commands for running servers: admin commands sent over NATS, and ordinary publishing and subscribing.
 * Knows the admin protocol, and how servers connect to NATS.
 * Must not know how admin commands are executed.
 */
export { backup } from "./backup/backup.ts";
export { bench } from "./bench.ts";
export { channel } from "./channel.ts";
export { client } from "./client.ts";
export { cluster } from "./cluster.ts";
export { doctor } from "./doctor.ts";
export { fleet } from "./fleet.ts";
export { jetstream } from "./migrate/migrate.ts";
export { retained, session } from "./mqtt.ts";
export { pub } from "./pub.ts";
export { read } from "./read.ts";
export { restore } from "./backup/restore.ts";
export { sub } from "./sub.ts";
export { source } from "./source.ts";

/**
 * Commands for servers that run: an operator's orders, handed in over NATS, and messages as any client sends and gets them.
 * Knows the words of orders, and how servers connect to NATS.
 * Must not know how orders are carried out.
 */
export { backup } from "./backup.ts";
export { channel } from "./channel.ts";
export { client } from "./client.ts";
export { cluster } from "./cluster.ts";
export { jetstream } from "./migrate.ts";
export { pub } from "./pub.ts";
export { read } from "./read.ts";
export { restore } from "./restore.ts";
export { sub } from "./sub.ts";

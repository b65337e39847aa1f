/**
 * The NATS server's part of a file: blocks of accounts, users, permissions, TLS and routes become options.
 * Knows the keys of those blocks, and what the Go server says of mistakes in them.
 * Must not know the streaming part, or flags.
 */
export { bindNats } from "./nats_binder.ts";

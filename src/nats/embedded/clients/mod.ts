/**
 * Client sessions: their commands and their output.
 * Knows the client protocol and a client's permissions, and reaches the server through `ClientHost`.
 * Must not know routes, monitoring pages, or how connections are accepted.
 */
export { Client, type ClientHost, type ClientLogin, type InfoReader } from "./client.ts";
export { clientInfo } from "./client_info.ts";
export { ClientSession } from "./client_session.ts";
export { OutputLimit } from "./output_limit.ts";

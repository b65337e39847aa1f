/**
 * Embeds a server in another program, with the command line's flags as an object.
 * Knows the options and their checks, and how a process sets up log, system and monitoring for a server.
 * Must not know what the server does, and must not touch the process: no signals, no exit.
 */
export { type ServerExtras, ServerFailed, startServer } from "./start_server.ts";
export type * from "./server_flags.ts";
export type * from "./server_types.ts";

/**
 * Admin commands over NATS: they read the state, or commit operations like any client request. Loaded on first use.
 * Knows the ports, the protocol, the streaming machine, and the rooms that requests pass.
 * Must not know who asks: NATS lets through whom its permissions allow.
 */
export { Administration, type AdministrationDependencies } from "./administration.ts";
export { type AdminCaller, AdminDispatcher, type DispatchDependencies } from "./dispatcher.ts";
export { offlineCommands } from "./offline_commands.ts";

/**
 * What operators order over NATS: looks it up, or has it agreed upon like any client's request. Loaded with the first order.
 * Knows the ports, the protocol, the streaming machine, and the rooms that requests pass.
 * Must not know who asks: NATS lets through whom its permissions allow.
 */
export { Administration, type AdministrationDependencies } from "./administration.ts";

/**
 * The Raft algorithm as a pure state machine. It depends on no clock, socket, file or promise and does not interpret
 * entries. Time is a count of ticks, and randomness is passed in.
 */
export * from "./log_end.ts";
export * from "./membership.ts";
export * from "./messages.ts";
export * from "./core_options.ts";
export * from "./raft.ts";
export * from "./ready.ts";
export type * from "./status.ts";

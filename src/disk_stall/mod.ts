/**
 * Pauses one part of the process while its disk is stalled, so that the rest keeps running. This folder wraps the
 * clock, files, network and NATS ports, and does not depend on what the paused part does.
 */
export { PausablePart } from "./pausable_part.ts";

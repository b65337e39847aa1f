/**
 * Message tracing: each server that a message passes publishes a report of what it did with it.
 * Knows every kind of recipient, and what an account may learn about another.
 * Must not be imported statically: the other folders know only `delivery/trace.ts` and `trace_loader.ts`.
 */
export { MessageTracer } from "./tracer.ts";

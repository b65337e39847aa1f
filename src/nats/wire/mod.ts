/**
 * The NATS protocol as bytes: parsers that yield offsets, and frame encoders. Pure.
 * Knows the verbs, their arguments, and the syntax of subjects.
 * Must not know connections, subscriptions, permissions, or what a message means.
 */
export * from "./frames.ts";
export * from "./message_parser.ts";
export * from "./parse_fault.ts";
export * from "./parser.ts";
export * from "./publish_subject.ts";
export * from "./verbs.ts";

/**
 * The configuration language: parses a file and its includes into a tree of entries, each with its position.
 * Knows the Go server's grammar and the texts of its errors.
 * Must not know any option.
 *
 * `parser.ts` is imported directly, because a start without files does not need it.
 */
export { variableOf } from "./environment.ts";
export { ConfigError, openErrorText, withoutLogins } from "./errors.ts";
export type { ConfigIo } from "./parser.ts";
export { cleanPath, parentFolder } from "./paths.ts";
export { ConfigDate, ConfigMap, type Entry, natsKind, type Node, shownValue, streamingKind } from "./tree.ts";
export { millisText, parseDuration, quoted } from "./values.ts";

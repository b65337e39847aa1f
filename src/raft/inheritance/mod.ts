/**
 * Imports the state of a Go server's cluster. It chooses the log to import from the members' reports and replicates the
 * state in one entry. It does not depend on the Go server's file formats or on the state's contents.
 */
export { claimOf, NO_CLAIM } from "./claims.ts";
export { findFounders } from "./founding.ts";
export { Inheritance } from "./inheritance.ts";
export { InheritedEntry } from "./inherited_entry.ts";
export { inheritedMessages } from "./inherited_messages.ts";

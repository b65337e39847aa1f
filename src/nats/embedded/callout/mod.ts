/**
 * Auth callout: asks a service whether a connection may log in, and verifies its response. Loaded on first use.
 * Knows the formats of requests and responses, and their subjects.
 * Must not know sessions or sockets, or what a user's claims grant.
 */
export { type Callout, CalloutExchange, type CalloutHost } from "./exchange.ts";

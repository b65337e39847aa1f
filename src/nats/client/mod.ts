/**
 * The message bus to an external NATS server. A library maintains the connection, and messages pass as bytes.
 * Knows the NATS client protocol, `@nats-io/nats-core`, and the ports.
 * Must not know what the messages mean, or the embedded server.
 */
export { connectBus } from "./client_bus.ts";
export { NatsFailed } from "./errors.ts";
export { connectClient } from "./full_client.ts";
export type { NatsConnection } from "./library.ts";
export { type ClientBusOptions, keyAuthentication } from "./client_bus_options.ts";
export { redactedUrl, serverUrls } from "./server_url.ts";
export type { ClientTls } from "./tls_options.ts";
export { UserConnection } from "./user_connection.ts";

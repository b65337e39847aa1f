/**
 * The bridges of the MQTT broker, loaded on demand. `bridges.ts` explains them.
 * Knows the broker's sessions, the streams and the packets of a client. Must not know TLS, proxies or configuration files.
 */
export { Bridges } from "./bridges.ts";

/**
 * The MQTT broker, loaded on demand. It runs on the leader, and keeps each account's sessions in one stream.
 * Knows the journal, the streams and the requests of the nodes. Must not know sockets, packets or users.
 */
export { Broker, type BrokerDependencies } from "./broker.ts";

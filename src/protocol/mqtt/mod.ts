/**
 * MQTT 3.1, 3.1.1 and 5.0 as bytes: packets, properties, the mapping to NATS, and the links to the broker.
 * Must not know connections, sessions or storage.
 */
export * from "./client_packets.ts";
export { decodePacket, packetLength } from "./decode.ts";
export * from "./encode.ts";
export { BadPacket, isText, NOTHING, textOf } from "./fields.ts";
export { Link, type LinkItem } from "./link.ts";
export { fromNats, type NatsParts, REPLY_MAX, responseSubjectOf, toNats, withoutVouched } from "./nats_messages.ts";
export { retainedOfNatsServer } from "./nats_server_retained.ts";
export * from "./packets.ts";
export { checkProperties, Property, type PropertyList, withoutUserProperties } from "./properties.ts";
export { requestedMessage } from "./requested_message.ts";
export * from "./requests.ts";
export * from "./topics.ts";

/**
 * Re-exports `@nats-io/jetstream` and the parts of its core that this folder uses. The versions are here because the
 * import map is not read when the server runs from a URL.
 */
export {
  AckPolicy,
  type ApiError,
  type ConsumerConfig,
  type ConsumerInfo,
  DeliverPolicy,
  JetStreamApiError,
  type JetStreamManager,
  jetstreamManager,
  type JsMsg,
  type StreamConfig,
  type StreamInfo,
} from "npm:@nats-io/jetstream@3.4.0";
export { createInbox, headers, type Msg, type NatsConnection } from "npm:@nats-io/nats-core@3.4.0";

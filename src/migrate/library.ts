/**
 * `@nats-io/jetstream` for the files of this folder, and what it takes from the core that it stands on. The versions stand
 * here and not in the import map, which is not read when the server is run from a web address.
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

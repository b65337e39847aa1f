/**
 * The JetStream API, loaded on demand. Requests become operations like those of STAN clients; a stream is a channel.
 * Knows the ports, the protocol, the streaming machine, and the rooms that requests pass.
 * Must not know configuration, nor how NATS brings messages under other subjects.
 */
export { JetStream, type JetStreamDependencies } from "./service.ts";
export { detachedLoaders, type StreamLoader } from "./load/stream_loader.ts";
export type { PageQuery } from "./page.ts";
export { channelNameFor } from "./api/stream_channel_name.ts";
export { deliveryIn } from "./mirror/mirror_protocol.ts";
export { readStored, type StoredCopy } from "./read/stored_copy.ts";
export { OfflineApi } from "./limits/offline_api.ts";

/**
 * The output of connections: buffering, one flush per batch, and backpressure.
 * Knows bytes and time.
 * Must not know protocols, or who the peer is.
 */
export { caughtUp, type Consumer, isFarBehind, readyInTime, slowDown, uncrowded } from "./backpressure.ts";
export { drain } from "./drain.ts";
export { Outbox, STALLED } from "./outbox.ts";
export { PeerOutput } from "./peer_output.ts";
export { LARGE_SLAB, Slabs } from "./slabs.ts";
export { type Recipients, StoredReads } from "./stored_reads.ts";
export { Turn } from "./turn.ts";
export { SHARED_FROM, type SharedPayload, SharedPayloads } from "./shared_payloads.ts";

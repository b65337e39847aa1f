/**
 * Connections: `Transport` reads, writes and closes one, and `Session` speaks the NATS protocol on it.
 * Knows bytes, time and framing. A new kind of session is a subclass of `Session` that lists its verbs and handles
 * each.
 * Must not know what a line means, or who the peer is.
 */
export { type BufferSizes, CLIENT_BUFFERS, LEAF_BUFFERS, ROUTE_BUFFERS } from "./read_buffer.ts";
export { CloseQueue } from "./close_queue.ts";
export { FrameMemory } from "./frame_memory.ts";
export { InputBuffers, type InputHolder } from "./input_buffers.ts";
export { Session } from "./session.ts";
export { watchWriteDeadlines } from "./write_deadlines.ts";
export { type SessionHost, Transport } from "./transport.ts";
export { memoryOfConnection, NO_MEMORY_TO_CONNECT } from "./connection_memory.ts";

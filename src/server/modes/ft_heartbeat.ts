/** The heartbeat of the active server of a fault-tolerance group. */
import type { Inbound } from "../../ports/message_bus.ts";
import { CtrlMsg, CtrlType } from "../../protocol/messages/client_messages.ts";
import type { Nanos } from "../../protocol/units.ts";
import { Malformed } from "../../protocol/bytes/varint.ts";

export interface Heartbeat {
  readonly serverId: string;
  /** When it became active. */
  readonly activation: Nanos;
  /** The identity of its store; empty when unknown. */
  readonly store: string;
}

const LENGTH = 15;
const VERSION = 1;
/** Seconds from the year 1 to 1970. */
const UNIX_EPOCH = 62_135_596_800n;
const BILLION = 1_000_000_000n;
/** Zone offset that stands for UTC. */
const UTC = -1;

export function encodeHeartbeat({ serverId, activation, store }: Heartbeat): Uint8Array {
  const data = encodeTime(activation);
  return CtrlMsg.encode({ type: CtrlType.faultToleranceHeartbeat, serverId, data, refId: store });
}

/** Returns `undefined` unless the message is a heartbeat with a server id and a valid time. */
export function decodeHeartbeat({ buffer, payloadStart, payloadEnd }: Inbound): Heartbeat | undefined {
  try {
    const { type, serverId, data, refId: store } = CtrlMsg.decode(buffer, payloadStart, payloadEnd);
    const activation = decodeTime(data);
    if (type !== CtrlType.faultToleranceHeartbeat || serverId === "" || activation === undefined) return undefined;
    return { serverId, activation, store };
  } catch (error) {
    if (error instanceof Malformed) return undefined;
    throw error;
  }
}

/** Go's binary form of a time: version, seconds since the year 1, nanoseconds, zone. */
export function encodeTime(time: Nanos): Uint8Array {
  const bytes = new Uint8Array(LENGTH);
  const view = new DataView(bytes.buffer);
  view.setUint8(0, VERSION);
  view.setBigUint64(1, time / BILLION + UNIX_EPOCH);
  view.setUint32(9, Number(time % BILLION));
  view.setInt16(13, UTC);
  return bytes;
}

/** Returns `undefined` if the bytes are malformed. */
export function decodeTime(bytes: Uint8Array): Nanos | undefined {
  if (bytes.length !== LENGTH || bytes[0] !== VERSION) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const nanos = view.getUint32(9);
  return nanos >= 1e9 ? undefined : (view.getBigUint64(1) - UNIX_EPOCH) * BILLION + BigInt(nanos);
}

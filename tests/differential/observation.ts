/** Turns what a server sends into values that two correct servers agree on, and finds where two such values differ. */
import type { Msg } from "@nats-io/transport-node";
import type { Fields, Json } from "./history.ts";

export interface Difference {
  /** For example `consumers.A.num_pending` or `received.inbox2.0.status`. */
  readonly path: string;
  /** nats-server's value; `undefined` if it is absent. */
  readonly expected: Json | undefined;
  readonly actual: Json | undefined;
}

/** RFC 3339, or the Unix nanoseconds in an ack subject. */
const TIMESTAMP = /^2\d{3}-\d\d-\d\dT[\d:.]+Z$|\b\d{19}\b/;

export function describeMessage(message: Msg): Fields {
  const { subject, reply, headers } = message;
  const described: Fields = { subject, data: message.string() };
  if (headers?.code) described.status = `${headers.code} ${headers.description}`.trim();
  if (headers?.keys().length) described.headers = Object.fromEntries([...headers].map(([k, v]) => [k, v.join(", ")]));
  if (reply?.startsWith("$JS.ACK.")) {
    const tokens = reply.split(".");
    const [deliveries, streamSequence, consumerSequence, , pending] = tokens.splice(-5).map(Number);
    described.ack = {
      prefix: tokens.join("."),
      deliveries: deliveries!,
      stream_seq: streamSequence!,
      consumer_seq: consumerSequence!,
      pending: pending!,
    };
  } else if (reply) described.reply = reply;
  return described;
}

/**
 * Removes what identifies a server or a run: the stream's name, wall-clock times (the zero time stays), the cluster's
 * members, the time since a mirror was `active`, and the server's version in `metadata`.
 */
export function normalize(value: Json, stream: string): Json {
  if (typeof value === "string") return value.replace(TIMESTAMP, "<time>").replaceAll(stream, "S");
  if (Array.isArray(value)) return value.map((item) => normalize(item, stream));
  if (value === null || typeof value !== "object") return value;
  const normalized: Fields = {};
  for (const [name, field] of Object.entries(value)) {
    if (name === "cluster" || name === "metadata" || name === "active") continue;
    // Only nats-server 2.15 reports a source's position.
    if (name === "seq" && "lag" in value) continue;
    normalized[name] = name === "pause_remaining" && field !== 0 ? "<duration>" : normalize(field, stream);
  }
  return normalized;
}

/** Lists the innermost values that differ. The order of an object's fields does not count. */
export function differences(expected: Json | undefined, actual: Json | undefined, path = ""): Difference[] {
  if (expected === actual) return [];
  if (!isContainer(expected) || !isContainer(actual) || Array.isArray(expected) !== Array.isArray(actual)) {
    return [{ path, expected, actual }];
  }
  const [left, right] = [new Map(Object.entries(expected)), new Map(Object.entries(actual))];
  return [...new Set([...left.keys(), ...right.keys()])].flatMap((name) =>
    differences(left.get(name), right.get(name), path === "" ? name : `${path}.${name}`)
  );
}

function isContainer(value: Json | undefined): value is Json[] | Fields {
  return typeof value === "object" && value !== null;
}

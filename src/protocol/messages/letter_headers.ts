/**
 * The headers of a dead letter or a requeued message: where the original was, and why it moved. JetStream clients,
 * operators and recovery read them. STAN clients have no headers and receive the data unchanged.
 */
import type { Sequence } from "../units.ts";

/** The position of the original message. */
export interface Provenance {
  readonly channel: string;
  readonly sequence: Sequence;
}

/** Why a message became a dead letter, and for which subscriber. */
export interface Letter extends Provenance {
  readonly deliveries: number;
  /** The following fields are empty if they do not apply. */
  readonly clientId: string;
  readonly durableName: string;
  readonly queueGroup: string;
  /** Set for the dead letter of a JetStream consumer. */
  readonly stream?: string;
  readonly consumer?: string;
  readonly subject?: string;
}

const VERSION = "NATS/1.0";
const REASON = "max_deliver";
/** The headers of dead letters and of requeued messages. */
const OWN = /^(Dead-Letter|Requeued)-/i;
/** These described the original publish. They would make a stream refuse the copy, or take it for part of a batch. */
const OF_PUBLISH = /^Nats-(Batch|Expected)-/i;
/** A stream acts on these: it would deduplicate, expire, schedule or roll up by them. */
const OF_STREAM = /^Nats-/i;
const MESSAGE_ID = /^(Dead-Letter-|Requeued-)Msg-Id:/i;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Returns the headers of a dead letter. The message's own headers, `before`, are kept. If `isForStream`, those with the
 * prefix `Nats-` are not, and `Dead-Letter-Msg-Id` has the message id.
 */
export function letterHeaders(letter: Letter, before: Uint8Array, isForStream = false): Uint8Array {
  const { channel, sequence, deliveries, clientId, durableName, queueGroup } = letter;
  return withLines(before, isForStream, [
    ["Dead-Letter-Channel", channel],
    ["Dead-Letter-Sequence", sequence],
    ["Dead-Letter-Reason", REASON],
    ["Dead-Letter-Deliveries", deliveries],
    ["Dead-Letter-Client", clientId],
    ["Dead-Letter-Durable", durableName],
    ["Dead-Letter-Group", queueGroup],
    ["Dead-Letter-Stream", letter.stream ?? ""],
    ["Dead-Letter-Consumer", letter.consumer ?? ""],
    ["Dead-Letter-Subject", letter.subject ?? ""],
    ["Dead-Letter-Msg-Id", isForStream ? messageIdIn(before) : ""],
  ]);
}

/**
 * Returns the headers of a requeued dead letter, which name its position in the dead-letter channel. `id` replaces the
 * message id, which a stream would take for a duplicate, and the other `Nats-` headers.
 */
export function requeuedHeaders({ channel, sequence }: Provenance, before: Uint8Array, id = ""): Uint8Array {
  const keepsId = id === "" && !linesOf(before).some((line) => MESSAGE_ID.test(line));
  return withLines(before, id !== "", [
    ["Requeued-Channel", channel],
    ["Requeued-Sequence", sequence],
    ["Requeued-Msg-Id", keepsId ? "" : messageIdIn(before)],
    ["Nats-Msg-Id", id],
  ]);
}

/** Returns the id that the publisher gave the message; empty if it has none. */
function messageIdIn(headers: Uint8Array): string {
  const lines = linesOf(headers);
  const fieldOf = (line = "") => line.slice(line.indexOf(":") + 1).trim();
  return read(fieldOf(lines.find((line) => MESSAGE_ID.test(line)))) ||
    fieldOf(lines.find((line) => line.startsWith("Nats-Msg-Id:")));
}

function withLines(
  before: Uint8Array,
  isForStream: boolean,
  own: readonly (readonly [string, string | number])[],
): Uint8Array {
  const kept = linesOf(before).filter((line) => !OWN.test(line) && !(isForStream ? OF_STREAM : OF_PUBLISH).test(line));
  const lines = own.filter(([, value]) => value !== "").map(([name, value]) => `${name}: ${written(value)}`);
  return encoder.encode([VERSION, ...lines, ...kept, "", ""].join("\r\n"));
}

/** Parses the headers of a dead letter. Returns `undefined` for any other message. */
export function readLetter(headers: Uint8Array): Letter | undefined {
  const values = valuesOf(headers);
  const { channel, sequence } = provenanceIn(values, "Dead-Letter") ?? {};
  if (channel === undefined || sequence === undefined) return undefined;
  const [stream, consumer, subject] = ["Stream", "Consumer", "Subject"].map((name) =>
    values.get(`Dead-Letter-${name}`)
  );
  return {
    channel,
    sequence,
    deliveries: Number(values.get("Dead-Letter-Deliveries") ?? 0),
    clientId: values.get("Dead-Letter-Client") ?? "",
    durableName: values.get("Dead-Letter-Durable") ?? "",
    queueGroup: values.get("Dead-Letter-Group") ?? "",
    ...(stream === undefined ? {} : { stream, consumer: consumer ?? "", subject: subject ?? "" }),
  };
}

/** Returns the position of the message that this one replaced, or `undefined` if it replaced none. */
export function readProvenance(headers: Uint8Array): Provenance | undefined {
  const values = valuesOf(headers);
  return provenanceIn(values, "Dead-Letter") ?? provenanceIn(values, "Requeued");
}

function provenanceIn(values: ReadonlyMap<string, string>, what: string): Provenance | undefined {
  const channel = values.get(`${what}-Channel`);
  const sequence = Number(values.get(`${what}-Sequence`));
  return channel === undefined || !Number.isSafeInteger(sequence) ? undefined : { channel, sequence };
}

function valuesOf(headers: Uint8Array): ReadonlyMap<string, string> {
  return new Map(
    linesOf(headers).filter((line) => OWN.test(line)).map((line) => {
      const mark = line.indexOf(":");
      return [line.slice(0, mark), read(line.slice(mark + 1).replace(/^ /, ""))];
    }),
  );
}

/** Returns the header lines without the version line and the final empty line. */
function linesOf(headers: Uint8Array): readonly string[] {
  return decoder.decode(headers).split("\r\n").slice(1).filter((line) => line !== "");
}

/** Escapes a header value. Names may contain newlines and leading or trailing spaces. */
function written(value: string | number): string {
  // deno-lint-ignore no-control-regex -- these end a header, or get lost
  return String(value).replace(/[%\x00-\x1f\x7f]|^ | $/g, (each) => `%${hex(each)}`);
}

function hex(character: string): string {
  return character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");
}

function read(value: string): string {
  return value.replace(/%([0-9A-F]{2})/g, (_, code: string) => String.fromCharCode(parseInt(code, 16)));
}

/**
 * Detects republished messages that return to their stream. A republished message keeps its headers and gains a block that
 * names the stream, so its headers list every stream that it has passed.
 */
import { SubjectMap } from "../../subjects/subject_map.ts";
import { rangeOf } from "../../subjects/subject_transform.ts";
import type { StreamConfig } from "./stream_config.ts";

/** Replies to direct gets have the same first headers, but `Nats-Last-Sequence` never follows them directly. */
const REPUBLISHED =
  /\nNats-Stream: (.*)\r\nNats-Subject: .*\r\nNats-Sequence: \d+\r\n(?:Nats-Time-Stamp: .*\r\n)?Nats-Last-Sequence: /g;

/** How often a stream of this name has republished the message with these headers. */
export function timesRepublishedBy(stream: string, headers: string): number {
  return [...headers.matchAll(REPUBLISHED)].filter(([, name]) => name === stream).length;
}

/** Whether a message that `stream` republishes can return to it, directly or through other `streams` that republish. */
export function isInRepublishCycle(stream: StreamConfig, streams: Iterable<StreamConfig>): boolean {
  const captors = new SubjectMap<StreamConfig>();
  for (const each of streams) {
    for (const subject of each.republish === undefined ? [] : each.subjects) captors.set(subject, each);
  }
  const reached = new Set([stream]);
  for (const { republish } of reached) {
    const captor = captors.findOverlapping(rangeOf(republish?.dest ?? ""), ({ value }) => {
      reached.add(value);
      return value.name === stream.name;
    });
    if (captor !== undefined) return true;
  }
  return false;
}

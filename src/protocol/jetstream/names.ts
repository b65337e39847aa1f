/** Rules for names and subjects, and the units and limits that stream and consumer configurations share. */
import { hasWildcard } from "../subjects/subjects.ts";

/** Nanoseconds. */
export const SECOND = 1_000_000_000;
export const MILLISECOND = 1_000_000;
/** Characters. */
export const NAME_MAX = 255;
export const DESCRIPTION_MAX = 4_096;
/** Characters. A longer subject does not fit the default `max_control_line`. */
export const SUBJECT_LENGTH_MAX = 4_096;
/** Subjects of a stream, filters of a consumer, and patterns of one `multi_last` request. */
export const SUBJECTS_MAX = 10_000;
/** Bytes in all keys and values together. */
export const METADATA_MAX = 128 * 1024;

/**
 * Whether a stream or a consumer may have this name: one token of a subject, and one component of a path. Spaces beyond
 * ASCII are allowed, except at the ends, where a header's value would lose them.
 */
export function isName(name: string): boolean {
  return name !== "" && name === name.trim() && !/[ \t-\r\u2028\u2029.*>/\\\0]/.test(name) && name.isWellFormed();
}

/** Whether this is a valid NATS subject or pattern: no empty token, no whitespace, and no token after `>`. */
export function isSubject(subject: string): boolean {
  return subject.length <= SUBJECT_LENGTH_MAX && !/[ \t-\r\0]|(^|\.)(\.|$|>\.)/.test(subject) && subject.isWellFormed();
}

/** Whether a message can be published to this subject. */
export function isLiteralSubject(subject: string): boolean {
  return isSubject(subject) && !hasWildcard(subject);
}

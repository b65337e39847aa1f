/**
 * A copy on a metered line asks its origin for fewer heartbeats. Once nothing has changed for `QUIET_AFTER`, the origin adds
 * `PAUSE` to the time between them, and each heartbeat announces that. The copy counts silence from the end of the pause.
 * nats-server and earlier releases neither ask nor announce.
 */
import type { Millis } from "../units.ts";

/** The consumer's metadata with which a copy asks. */
export const TAKES_PAUSES = "_nss.heartbeat_pauses";
/** In milliseconds. */
export const PAUSE_HEADER = "Nss-Pause";
export const QUIET_AFTER: Millis = 30_000;
export const PAUSE: Millis = 20_000;

/** The time windows of failover. Each follows from how long a client waits, or from how long an election takes. */
import type { Millis } from "./units.ts";

/** How long clients wait by default: for a publish or a JetStream request, and for any other STAN request. */
const CLIENT_TIMEOUT: Millis = 5_000, STAN_CLIENT_TIMEOUT: Millis = 2_000;
/** With the default timeouts, a cluster has a new leader within this time. */
const ELECTION_TIME: Millis = 2_000;
/** A request is assumed to reach a follower at most this long after the leader, where nothing else proves its fate. */
const SKEW: Millis = 1_000;
/** A paused or partitioned host may forward old requests until its routes time out, which takes several NATS pings. */
const PING_INTERVAL: Millis = 120_000;

export const Windows = {
  skew: SKEW,

  // A new leader replays a buffered request up to this age.
  /** Publishes. The new leader also repeats the replies to JetStream publishes of this age. */
  publish: CLIENT_TIMEOUT,
  /** JetStream acks and reads. The reply takes time too. */
  request: CLIENT_TIMEOUT - SKEW,
  /** STAN requests other than publishes. */
  stanRequest: STAN_CLIENT_TIMEOUT - SKEW / 2,
  /** At this age, a follower without a leader replies to a JetStream request with an error. */
  noLeader: ELECTION_TIME + SKEW,
  /** JetStream writes, which must not take effect once another follower may have sent that error. */
  write: ELECTION_TIME + SKEW / 2,

  // A node remembers this long.
  /** What concerns a buffered request, and the STAN acks to repeat. This outlasts every window above. */
  recent: 2 * CLIENT_TIMEOUT,
  /** A decision whose key a new request may have too: that request would be dropped as a late copy. */
  ambiguous: ELECTION_TIME + SKEW,
  /** A decision whose request has not arrived. */
  late: PING_INTERVAL,
  /** The STAN publishes that were recent at a leader change. */
  lateStanPublish: 5 * PING_INTERVAL,
} as const;

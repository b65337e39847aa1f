/** Finds the problems of a stream: a mirror or source that lags or fails, a limit that is near, and abandoned messages. */
import type { Finding } from "../../protocol/monitoring/diagnosis.ts";
import { qualifiedName } from "../../protocol/jetstream/account_channels.ts";
import { MILLISECOND, SECOND } from "../../protocol/jetstream/mod.ts";
import { formatBytes } from "../../protocol/measures.ts";
import { adminCommand, natsCommand } from "../../protocol/monitoring/remedies.ts";
import type { Millis } from "../../protocol/units.ts";
import { type Channel, type Stream, unclaimedOf } from "../../streaming/mod.ts";
import type { Monitored } from "./pages.ts";
import type { JetStreamState } from "./status_streams.ts";
import { byHand, counted, limitsText, NEAR, placeOf } from "./wording.ts";

type Cause = Omit<Finding, "about">;
type Source = ReturnType<JetStreamState["sources"]>[number];

/** A healthy mirror or source can have this many messages in flight. */
const SOURCE_LAG_MAX = 1_000;
/** An idle origin sends a heartbeat every 5 s. */
const SOURCE_SILENCE_MAX = 7 * SECOND;

const REACH_ORIGIN = 'Start the server of the origin, and run "doctor" there: it says why its leaf remote is down. ' +
  "If it is connected, check the permissions of the leaf node's user. " +
  "If that server is gone for good, remove the source.";
const CORRECT_ERROR = "Correct what the error names. The copy is retried every 10 s.";
const REPLACED = /origin stream was (recreated|restored)/;
/** By the text of the error, which may be a nats-server's. */
const SOURCE_REMEDIES: readonly (readonly [RegExp, string])[] = [
  [/^(timeout|no responders)/, REACH_ORIGIN],
  [/^stream not found/, "Create or restore the origin stream, or remove the source."],
  [
    /workqueue stream/,
    "Another consumer takes these subjects from the work queue. That of an earlier stream of this name is replaced " +
    'within 30 s. Remove any other with "nats consumer rm" in the domain of the origin.',
  ],
  [/^maximum (messages|bytes)|resources|resource limits/, "Purge messages from this stream, or raise its limits."],
];

export function diagnoseStream({ jetstream, leader }: Monitored, channel: Channel): Finding[] {
  const { stream } = channel;
  if (jetstream === undefined || stream === undefined) return [];
  const causes = [
    ...jetstream.sources(channel).flatMap((source) =>
      [withDomain(sourceCause(stream, source, leader === "here"), source) ?? [], sourceDoubts(stream, source)].flat()
    ),
    ...limitCauses(stream, jetstream.contents(channel)),
    ...leader === "here" ? [...exhaustedCause(channel, stream), ...unclaimedCause(channel)] : [],
  ];
  return causes.map((cause) => ({ ...cause, about: placeOf(channel) }));
}

/** Returns the time since the least recent contact with an external origin that counts as reachable; -1 if there is none. */
export function contactAge({ jetstream }: Monitored, channel: Channel): Millis {
  const sources = channel.stream === undefined ? [] : jetstream?.sources(channel) ?? [];
  return sources
    .filter((source) => source.external && !source.error && !isSilent(source))
    .reduce((age, { active }) => Math.max(age, active / MILLISECOND), -1);
}

function domainOf(external: Source["external"]): string | undefined {
  return /^\$JS\.([^.]+)\.API$/.exec(external?.api ?? "")?.[1];
}

function withDomain(cause: Cause | undefined, { external }: Source): Cause | undefined {
  const domain = cause?.remedy === REACH_ORIGIN ? domainOf(external) : undefined;
  return cause && { ...cause, ...domain !== undefined && { domain } };
}

function isSilent({ active, pause = 0 }: Source): boolean {
  return active < 0 || active > SOURCE_SILENCE_MAX + pause * MILLISECOND;
}

function copyText({ config }: Stream, { name, external }: Source): string {
  const place = external === undefined || external.api === "$JS.API" ? "" : ` at ${external.api}`;
  return `Its ${config.mirror === undefined ? "source" : "mirror of"} ${JSON.stringify(name)}${place}`;
}

/** The step that copies a replaced origin. A mirror's messages may exist nowhere else. */
function restartText({ account, config }: Stream, { name, external }: Source): string {
  if (config.mirror !== undefined) {
    const seal = natsCommand("stream seal", [config.name]);
    return `keep this mirror for its messages, and create one with another name. When that copies, run ${seal}`;
  }
  const domain = domainOf(external);
  const options = domain === undefined ? [] : ["--domain", domain];
  return `run ${adminCommand("source reset", [qualifiedName(account, config.name), name], options)}`;
}

/** What may be wrong with a copy that is running. */
function sourceDoubts(stream: Stream, source: Source): Cause[] {
  const { missed = 0, unread, isUnidentified = false, unverified = 0 } = source;
  const causes: Cause[] = [];
  if (missed > 0) {
    causes.push({
      code: "source_missed",
      level: "warning",
      cause: `${copyText(stream, source)} lacks ${counted(missed, "message", "messages")} that the origin has removed.`,
      remedy:
        "If this stream was restored, only its former store has them. Otherwise raise the origin's limits, or give it " +
        "discard: new. This warning ends after an hour or a restart.",
    });
  }
  if (unread !== undefined) {
    causes.push({
      code: "source_missed",
      level: unread.isCertain ? "warning" : "notice",
      cause: `${copyText(stream, source)} may lack up to ${counted(unread.count, "message", "messages")}: the origin ` +
        (unread.isCertain
          ? "removed them before they were read, and they may have matched the filter."
          : "has removed them, and since a restart or leader change it is unknown whether they were read."),
      remedy: "Raise the origin's limits so that they outlast an outage. This finding ends after an hour.",
    });
  }
  const allow = "If the origin denies STREAM.INFO or STREAM.MSG.GET, export or allow them.";
  if (unverified > 0) {
    causes.push({
      code: "source_unverified",
      level: "warning",
      cause: `${copyText(stream, source)} has continued after message ${unverified}, and cannot tell whether the ` +
        "origin was replaced.",
      remedy: `${allow} This warning ends after an hour or a restart. If the origin was replaced, ${
        restartText(stream, source)
      }.`,
    });
  } else if (isUnidentified) {
    const cause = `${copyText(stream, source)} cannot always tell whether the origin was replaced.`;
    causes.push({ code: "source_unidentified", level: "notice", cause, remedy: allow });
  }
  return causes;
}

function sourceCause(stream: Stream, source: Source, isLeader: boolean): Cause | undefined {
  const { lag, active, error } = source;
  const copy = copyText(stream, source);
  const behind = counted(lag, "message", "messages");
  if (error !== undefined) {
    const otherwise = REPLACED.test(error.description)
      ? `If the origin was replaced or restored, ${restartText(stream, source)}.`
      : CORRECT_ERROR;
    return {
      code: "source_failing",
      level: "warning",
      cause: `${copy} is not copying: ${error.description}.${lag > 0 ? ` It was ${behind} behind.` : ""}`,
      remedy: SOURCE_REMEDIES.find(([pattern]) => pattern.test(error.description))?.[1] ?? otherwise,
    };
  }
  // A sealed stream has stopped copying.
  if (isLeader && !stream.config.sealed && isSilent(source)) {
    const silence = active < 0 ? "yet" : `for ${Math.round(active / SECOND)} s`;
    const cause = `${copy} has had no contact with the origin ${silence}.`;
    return { code: "source_silent", level: "warning", cause, remedy: REACH_ORIGIN };
  }
  if (lag <= SOURCE_LAG_MAX) return undefined;
  return {
    code: "source_lagging",
    level: "warning",
    cause: `${copy} is ${behind} behind.`,
    remedy: "Wait if the lag shrinks. Otherwise the link or this server's disk is slower than the origin's publishers.",
  };
}

/** With limits retention and `discard: old`, a stream is meant to stay at its limits. */
function limitCauses({ config }: Stream, { count, bytes }: ReturnType<JetStreamState["contents"]>): Cause[] {
  const { max_msgs: maxMessages, max_bytes: maxBytes, discard, retention, sealed } = config;
  if (sealed || (discard === "old" && retention === "limits")) return [];
  const effect = discard === "new" ? "publishes are refused" : "unacknowledged messages are discarded";
  const near = (key: string, limit: number, usage: string): Cause => ({
    code: "limit_near",
    level: "warning",
    cause: `It holds ${usage}. At ${key}, ${effect}.`,
    remedy: `Consume or purge messages, or raise ${key} with ` +
      `${natsCommand("stream edit", [config.name], [`--${key.replace("_", "-")}`, 2 * limit])}. ` +
      "Change a declared stream in its file.",
  });
  return [
    ...maxMessages > 0 && count >= NEAR * maxMessages
      ? [near("max_msgs", maxMessages, `${count} of ${maxMessages} messages`)]
      : [],
    ...maxBytes > 0 && bytes >= NEAR * maxBytes
      ? [near("max_bytes", maxBytes, `${formatBytes(bytes)} of ${formatBytes(maxBytes)}`)]
      : [],
  ];
}

/** A consumer knows its exhausted messages only until a restart or a leader change. The stream records them. */
function exhaustedCause({ consumers }: Channel, { exhausted, contents, config }: Stream): Cause[] {
  if (exhausted.size === 0 || consumers.values().some(({ dispatch }) => dispatch.undeliverable.size > 0)) return [];
  const example = Iterator.from(exhausted.keys()).find((sequence) => contents.has(sequence));
  if (example === undefined) return [];
  return [{
    code: "exhausted",
    level: "warning",
    cause: `It keeps messages that reached max_deliver without an ack, such as message ${example}.`,
    remedy: byHand(config.name, example),
  }];
}

function unclaimedCause(channel: Channel): Cause[] {
  const count = unclaimedOf(channel);
  return count === 0 ? [] : [{
    code: "missed",
    level: "notice",
    cause: `Limits removed ${counted(count, "message", "messages")} for which it had no consumer.`,
    remedy: `Create a consumer for each of its subjects, or raise the limits${limitsText(channel.stream)}.`,
  }];
}

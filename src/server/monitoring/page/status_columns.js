/** The columns of each list, and the details of one stream or channel. A cell is a string or a description for `fillCell`. */

import { age, count, duration, rate, size, words } from "./status_text.js";

export const link = (text, list, query) => ({ text, href: `#${list}?${new URLSearchParams(query)}` });
const noted = (text, note, level) => ({ text, note, level });
const joined = (...parts) => parts.filter(Boolean).join(" · ");
const listed = (items, more) => items.join(", ") + (more > 0 ? ` and ${count(more)} more` : "");

function bridgeState({ state, error, obstacles }) {
  if (state !== "connected") return noted(state, error ?? "", "warning");
  return obstacles.length === 0 ? noted(state, "", "ok") : noted("blocked", obstacles.join(" "), "warning");
}

function hostState({ state, age_seconds: seconds, findings }) {
  if (state === "offline") return noted(state, `for ${duration(seconds * 1e9)}`, "warning");
  return noted(state, findings.map(({ code, cause }) => cause || code).join(" "), state === "ok" ? "ok" : "warning");
}

const ifKnown = (value, format) => value === undefined ? "" : format(value);

const STATE_NAMES = new Map([["unasked", "no requests"], ["full", "in-flight limit"], [
  "redelivery_due",
  "redelivering",
]]);
export const stateName = (state, isConsumer) =>
  isConsumer && state === "full" ? "max ack pending" : STATE_NAMES.get(state) ?? words(state);

/** A follower cannot tell these states from a missing client or a failing delivery. */
const GUESSED = ["delivering", "waiting_for_acks"];

/** Returns the status without what only the leader knows. A follower has zeros and defaults in its place. */
export function knownHere(status) {
  if (status.leader !== "elsewhere") return status;
  const known = (row) => ({
    ...row,
    ...GUESSED.includes(row.state) && { state: "unknown_here", reason: "see the leader" },
    ...Array.isArray(row.sources) && { sources: row.sources.map(({ name }) => ({ name })) },
    ...status.list === "clients" && { missed: undefined },
    ...status.list === "leaves" && { lag: undefined },
    redelivered: undefined,
    waiting: undefined,
  });
  const states = Object.entries(status.states ?? {}).filter(([state]) => !GUESSED.includes(state));
  return {
    ...status,
    rows: status.rows.map(known),
    stream: status.stream && known(status.stream),
    states: Object.fromEntries(states),
  };
}

const countIfKnown = (value) => value === undefined ? "unknown" : count(value);

const findingText = ({ cause, remedy }) => `${cause} ${remedy}`;

function stateCell({ state, reason, stalled, missed, findings, consumer, paused_until: pausedUntil }) {
  const name = stateName(state, consumer !== undefined);
  const diagnosis = findings.map(findingText).join(" ");
  if (pausedUntil !== undefined) return noted("paused", diagnosis || `until ${pausedUntil}`, "");
  const note = diagnosis || reason;
  if (["leader_changing", "send_failed", "client_silent"].includes(state)) return noted(name, note, "error");
  const isHealthy = ["idle", "delivering", "waiting_for_acks"].includes(state);
  const isWarning = stalled || missed || findings.some(({ level }) => level === "warning");
  return noted(name, note, isWarning ? "warning" : isHealthy ? "ok" : "");
}

function sessionState({ connected, closed_at: closedAt }, now) {
  if (connected) return noted("connected", "", "ok");
  return closedAt === undefined ? noted("attaching", "", "") : noted("absent", age(closedAt, now), "");
}

function subscriberName({ durable, group }) {
  if (group !== "") return `queue group ${group}`;
  return durable === "" ? "" : `durable ${durable}`;
}

/** A bucket or object store is known by its name without the stream's prefix. */
export const displayName = ({ name, kind }) => kind === "streams" ? name : name.slice(name.indexOf("_") + 1);

function sourcesText({ mirror, sources, more_sources: more }) {
  if (sources.length === 0) return "";
  const texts = sources.map(({ name, lag, error }) => `${name} (${error ?? `lag ${countIfKnown(lag)}`})`);
  return `${mirror ? "mirror of" : "sources"} ${listed(texts, more)}`;
}

function limitsText(row) {
  return joined(
    row.max_msgs > 0 && `${count(row.max_msgs)} msgs`,
    row.max_bytes > 0 && size(row.max_bytes),
    row.max_age > 0 && duration(row.max_age),
    row.max_msgs_per_subject > 0 && `${count(row.max_msgs_per_subject)} per subject`,
  );
}

const retentionText = ({ retention }) => retention === "workqueue" ? "work queue" : retention;

const streamCell = (row) => ({
  ...link(displayName(row), "consumers", { stream: row.account ? `${row.account}/${row.name}` : row.name }),
  note: joined(
    row.account && `account ${row.account}`,
    row.kind === "streams" && listed(row.subjects, row.more_subjects),
    sourcesText(row),
  ),
  noteLevel: row.sources.some(({ error }) => error !== undefined) ? "warning" : undefined,
});

/** A domain without a connection to this node may be reached through another server. */
function leafState({ id, error }) {
  if (error === undefined) return noted(id === undefined ? "reachable" : "connected", "", "ok");
  return noted(id === undefined ? "disconnected" : "not copying", error, "warning");
}

const consumerKind = (row) => joined(row.push ? "push" : "pull", listed(row.filters, row.more_filters));

const RATE = ["Rate", "rate", (row) => rate(row.rate)];
const SIZE = ["Size", "bytes", (row) => size(row.bytes)];
const LAST_WRITE = ["Last write", "newest", (row, now) => age(row.newest, now)];
const TTL = ["TTL", "", (row) => row.max_age > 0 ? duration(row.max_age) : ""];
const MAX_SIZE = ["Max size", "", (row) => row.max_bytes > 0 ? size(row.max_bytes) : ""];
const STATE = ["State", "state", stateCell, "wide"];
const LAG = ["Lag", "lag", (row, now) => noted(count(row.lag), age(row.since, now))];
const REDELIVERED = ["Redelivered", "redelivered", (row) => countIfKnown(row.redelivered)];

/** Each column: title, sort key, cell, and CSS class (by default "number"). The first column with a sort key is the default. */
export const COLUMNS = {
  streams: [
    ["Stream", "name", streamCell, "name"],
    ["Retention", "", (row) => noted(retentionText(row), limitsText(row)), "text"],
    RATE,
    ["Messages", "msgs", (row) => count(row.msgs)],
    SIZE,
    LAST_WRITE,
    ["Consumers", "consumers", (row) => count(row.consumers)],
  ],
  consumers: [
    [
      "Consumer",
      "",
      (row) => ({
        ...link(row.consumer, "consumers", { stream: row.stream, consumer: row.consumer }),
        note: consumerKind(row),
      }),
      "name",
    ],
    ["Stream", "", (row) => link(row.stream, "consumers", { stream: row.stream }), "text"],
    STATE,
    LAG,
    [
      "Ack pending",
      "",
      (row) => count(row.pending) + (row.max_ack_pending > 0 ? ` of ${count(row.max_ack_pending)}` : ""),
    ],
    REDELIVERED,
    ["Waiting pulls", "", (row) => row.push || row.waiting === undefined ? "" : count(row.waiting)],
  ],
  buckets: [
    ["Bucket", "name", streamCell, "name"],
    ["Keys", "subjects", (row) => count(row.num_subjects)],
    ["Revisions", "msgs", (row) => count(row.msgs)],
    SIZE,
    ["History", "", (row) => row.max_msgs_per_subject > 0 ? count(row.max_msgs_per_subject) : ""],
    TTL,
    RATE,
    LAST_WRITE,
  ],
  objects: [["Object store", "name", streamCell, "name"], SIZE, MAX_SIZE, TTL, LAST_WRITE],
  connections: [
    [
      "Connection",
      "cid",
      (row) =>
        noted(
          row.name ?? row.mqtt_client ?? `#${row.cid}`,
          joined(
            (row.name ?? row.mqtt_client) && `#${row.cid}`,
            row.lang,
            row.version,
          ),
        ),
      "name",
    ],
    ["User", "", (row) => noted(row.authorized_user ?? "", row.account === "$G" ? "" : row.account), "text"],
    ["Node", "", (row) => row.node?.replace(/^(N[A-Z2-7]{7})[A-Z2-7]{48}$/, "$1…") ?? "", "short"],
    [
      "Address",
      "",
      (row) =>
        noted(
          `${row.ip}:${row.port}`,
          joined({ websocket: "WebSocket", mqtt: "MQTT" }[row.type], row.tls_version && `TLS ${row.tls_version}`),
        ),
      "text",
    ],
    ["Subscriptions", "subs", (row) => count(row.subscriptions)],
    ["Messages in", "msgs_from", (row) => noted(count(row.in_msgs), size(row.in_bytes))],
    ["Messages out", "msgs_to", (row) => noted(count(row.out_msgs), size(row.out_bytes))],
    ["Pending", "pending", (row) => size(row.pending_bytes)],
    ["Idle", "idle", (row) => row.idle],
    ["Uptime", "uptime", (row) => row.uptime],
  ],
  leaves: [
    [
      "Leaf node",
      "name",
      (row) =>
        noted(
          row.domain || row.name,
          joined(row.hub && "hub", row.domain && row.id && row.name, row.account !== "$G" && `account ${row.account}`),
        ),
      "name",
    ],
    ["State", "", leafState, "wide"],
    ["Address", "", (row) => noted(row.address ?? "", row.rtt > 0 ? `${row.rtt.toFixed(1)} ms` : ""), "text"],
    ["Last contact", "", (row) => row.idle === undefined ? "" : age(0, row.idle)],
    ["Sources", "", (row) => count(row.sources ?? 0)],
    ["Lag", "lag", (row) => row.lag === undefined ? "" : count(row.lag)],
  ],
  sessions: [
    ["Client", "name", (row) => noted(row.client_id, row.account === "$G" ? "" : `account ${row.account}`), "name"],
    ["State", "", sessionState, "text"],
    ["Subscriptions", "subscriptions", (row) => count(row.subs_count)],
    ["Queued", "queued", (row) => noted(count(row.queued), row.queued === 0 ? "" : size(row.queued_bytes))],
    ["Missed", "missed", (row) => count(row.missed)],
  ],
  bridges: [
    [
      "Bridge",
      "name",
      (row) => noted(row.name, joined(row.remote, row.account !== "$G" && `account ${row.account}`)),
      "name",
    ],
    ["State", "", bridgeState, "wide"],
    ["Backlog", "", (row) => noted(count(row.backlog), row.queued_bytes === 0 ? "" : size(row.queued_bytes))],
    ["Oldest", "", (row) => row.backlog === 0 ? "" : duration(row.oldest_seconds * 1e9)],
    ["Sent", "", (row) => count(row.sent)],
    ["Received", "", (row) => count(row.received)],
    ["Dropped", "", (row) => count(row.dropped)],
  ],
  hosts: [
    ["Host", "name", (row) => row.name, "name"],
    ["State", "", hostState, "wide"],
    ["Backlog", "", (row) => ifKnown(row.backlog, count)],
    ["Devices", "", (row) => ifKnown(row.devices, count)],
    ["Free disk", "", (row) => ifKnown(row.disk_free, size)],
    ["Memory", "", (row) => ifKnown(row.memory, size)],
    ["Release", "", (row) => row.release],
  ],
  retained: [["Account", "name", (row) => row.account, "name"], ["Retained messages", "", (row) => count(row.msgs)]],
  channels: [
    ["Channel", "name", (row) => ({
      ...link(row.name, "subscriptions", { channel: row.name }),
      note: joined(row.stream && `stream ${row.stream}`, row.exhausted && `${count(row.exhausted)} dead letters`),
    }), "name"],
    RATE,
    ["Messages", "msgs", (row) => count(row.msgs)],
    SIZE,
    ["Newest", "newest", (row, now) => age(row.newest, now)],
    ["Oldest", "", (row, now) => age(row.oldest, now)],
    ["Subscriptions", "subscriptions", (row) => count(row.subscriptions)],
    ["Max lag", "behind", (row) => row.subscriptions === 0 ? "" : count(row.behind)],
  ],
  subscriptions: [
    ["Channel", "channel", (row) => noted(row.channel, subscriberName(row)), "name"],
    ["Client", "", (row) => link(row.client, "subscriptions", { client: row.client }), "name"],
    STATE,
    LAG,
    ["Ack pending", "", (row) => `${count(row.pending)} of ${count(row.max_inflight)}`],
    REDELIVERED,
  ],
  clients: [
    ["Client", "name", (row) => link(row.id, "subscriptions", { client: row.id }), "name"],
    ["Address", "", (row) => row.address ?? "", "text"],
    ["Subscriptions", "subscriptions", (row) => count(row.subscriptions)],
    ["Ack pending", "pending", (row) => count(row.pending)],
    ["Missed heartbeats", "missed", (row) => countIfKnown(row.missed)],
  ],
  live: [],
};

export const defaultSort = (list) =>
  list === "subscriptions" ? "state" : COLUMNS[list].find(([, key]) => key !== "")?.[1];

/** Identifies a row across refreshes. */
export const rowKey = (row) =>
  JSON.stringify([row.node, row.client_id, row.cid, row.name, row.id, row.channel, row.account]);

const sequencesText = ({ first, last }) => first === undefined ? `next ${last + 1}` : `${first} – ${last}`;

export function channelFacts(row, now) {
  return {
    Rate: rate(row.rate),
    Messages: count(row.msgs),
    Sequences: sequencesText(row),
    Size: size(row.bytes),
    Newest: age(row.newest, now),
    Oldest: age(row.oldest, now),
  };
}

export function consumerFacts(row, now) {
  const cells = COLUMNS.consumers.slice(1).map(([title, , contentOf]) => [title, contentOf(row, now)]);
  const { State, ...others } = Object.fromEntries(cells);
  return { State, ...others, Type: consumerKind(row) };
}

export function streamFacts(row, now) {
  const isStream = row.kind === "streams";
  return {
    Description: row.description ?? "",
    Stream: isStream ? "" : row.name,
    Subjects: isStream ? listed(row.subjects, row.more_subjects) : "",
    Replication: sourcesText(row),
    Retention: joined(retentionText(row), `discard ${row.discard}`, row.sealed && "sealed"),
    Limits: joined(limitsText(row), row.max_msg_size > 0 && `${size(row.max_msg_size)} per message`) || "none",
    "Duplicate window": isStream && row.duplicate_window > 0 ? duration(row.duplicate_window) : "",
    Keys: row.kind === "buckets" ? count(row.num_subjects) : "",
    Messages: count(row.msgs),
    Sequences: sequencesText(row),
    Size: size(row.bytes),
    Rate: rate(row.rate),
    "Last write": age(row.newest, now),
    "STAN subscriptions": row.stan_subscriptions > 0
      ? link(count(row.stan_subscriptions), "subscriptions", { channel: row.channel })
      : "",
  };
}

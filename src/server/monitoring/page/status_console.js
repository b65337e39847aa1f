/** Sign-in, and what it adds to each view. The page offers every action, and NATS decides whether the user may take it. */

import { reload } from "./status_address.js";
import { createKey, deleteStream } from "./status_changes.js";
import { link } from "./status_columns.js";
import { consumerActions, showConsumer } from "./status_consumer.js";
import { action, ask, field } from "./status_dialog.js";
import { createBucket, createConsumer, createStream, editStream } from "./status_editors.js";
import { showLive } from "./status_live.js";
import { showMessages } from "./status_messages.js";
import { browseRetained, inspectSession } from "./status_mqtt.js";
import { administered, loadSession, send, session } from "./status_session.js";
import { byId, hasChanged, make, setText } from "./status_text.js";

/** The last status. A dialog takes its figures from it. */
let latest;
/** Counts the changes that the user has made. */
let generation = 0;
document.addEventListener("reload", () => generation++);

function signIn() {
  ask({
    ...{ title: "Sign in", label: "Sign in", effect: "Use a NATS user. The page acts with that user's permissions." },
    fields: [
      field("User", "user", { required: true, autocomplete: "username" }),
      field("Password", "password", { required: true, type: "password", autocomplete: "current-password" }),
    ],
    act: ({ user, password }) => send("login", { user, password }).then(loadSession),
  });
}

async function signOut() {
  showLive(undefined);
  await send("logout", {});
  session.user = "";
  reload();
}

function evict({ id: client }) {
  ask({
    ...{ title: `Disconnect client ${client}?`, label: "Evict", isDestructive: true },
    effect: "This ends its subscriptions. Durable ones keep their position.",
    ...administered("client.evict", () => ({ client })),
  });
}

function reset({ channel, id }) {
  ask({
    ...{ title: `Restart subscription ${id} of channel ${channel} at which sequence?`, label: "Reset" },
    fields: [field("Sequence", "sequence", { type: "number", min: 1, required: true })],
    ...administered("sub.reset", ({ sequence }) => ({ channel, ids: [id], sequence: Number(sequence) })),
  });
}

const column = (title, text, act) => [title, "", (row) => ({ text, act: () => act(row) })];

const ROW_ACTIONS = {
  subscriptions: [column("Position", "Reset", reset)],
  clients: [column("Connection", "Evict", evict)],
  sessions: [column("Session", "Inspect", (row) => inspectSession(row.account, row.client_id))],
  retained: [column("Topics", "Browse", (row) => browseRetained(row.account))],
};

export const actionColumns = (list) => session.user && ROW_ACTIONS[list] || [];

/** Opens the page of a stream in the user's account, or of one of its consumers. */
function visit(name, more = {}) {
  const stream = session.account === latest.account ? name : `${session.account}/${name}`;
  location.hash = link("", "consumers", { stream, ...more }).href;
}

function listActions(list) {
  if (list === "streams") return [action("New stream", () => createStream(visit), "primary")];
  return list === "buckets" ? [action("New bucket", () => createBucket(visit), "primary")] : [];
}

function streamActions({ name, kind, mirror, subjects: [subject] }) {
  const live = () =>
    location.hash = link("", "live", { watch: subject, to: subject.replace(/(?<=^|\.)[*>].*/, "") }).href;
  return [
    kind === "streams" && subject !== undefined && action("Publish or watch", live),
    kind === "streams" && action("New consumer", () => createConsumer(name, (consumer) => visit(name, { consumer }))),
    kind === "buckets" && !mirror && action("New key", () => createKey(latest.stream), "primary"),
    action("Edit", () => editStream(latest.stream)),
    action("Delete", () => deleteStream(latest.stream), "danger"),
  ].filter(Boolean);
}

function hintOf({ login, list, stream, about, account }, isOwn) {
  if (session.user) {
    return !stream || isOwn ? "" : `Only users of account ${stream.account ?? account} can change this.`;
  }
  if (!login) return "This page is read-only. To sign in, configure users with passwords and add -page_login.";
  if (!stream && !about && !["sessions", "retained", "live"].includes(list)) return "";
  return list === "live" ? "Sign in to publish and watch messages." : "Sign in to browse and change the contents.";
}

function fill(id, state, create) {
  if (hasChanged(byId(id), state)) byId(id).replaceChildren(...state ? create() : []);
}

/** Called with each status that the page shows. */
export function showConsole(status, query) {
  latest = status;
  session.clusterId = status.cluster_id;
  const { user, account } = session;
  const { list, stream, about, rows: [row] } = status;
  // The JetStream API reaches the user's account only, where the same name can be another stream.
  const isOwn = Boolean(user) && stream !== undefined && (stream.account ?? status.account) === account;
  const isConsumer = list === "consumers" && query.has("consumer");
  fill("account", status.login && [user, account], () => {
    const name = [undefined, "$G"].includes(account) ? user : `${user} (${account})`;
    return user ? [make("span", name), action("Sign out", signOut)] : [action("Sign in", signIn)];
  });
  fill("create", user && list, () => listActions(list));
  if (isConsumer) {
    const state = isOwn && row && [row.stream, row.consumer, row.paused_until];
    fill("actions", state, () => consumerActions(() => [latest.stream, latest.rows[0]]));
  } else fill("actions", isOwn && [stream.channel, stream.name, stream.subjects], () => streamActions(stream));
  setText(byId("sign-in-hint"), hintOf(status, isOwn));
  showLive(list === "live" ? user : undefined);
  showConsumer(stream, isOwn && isConsumer ? row : undefined, generation);
  // Admin commands reach the streaming account from itself, and all accounts from the system account.
  const isReachable = isOwn || account === undefined || account === status.system_account ||
    (account === status.account && !stream?.account);
  const shown = user && isReachable && !isConsumer ? stream ?? about : undefined;
  showMessages(shown && { kind: "channels", channel: shown.name, ...shown, isOwn, generation }, query);
}

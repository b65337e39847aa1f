/** Sign-in and admin commands: purge, requeue, reset, evict, remove. Data from the server is only ever set as text. */

import { COLUMNS, link } from "./status_columns.js";
import { showMessages } from "./status_messages.js";
import { browseRetained, inspectSession } from "./status_mqtt.js";
import { button, byId, make } from "./status_text.js";

/** The signed-in user: "" for none, `undefined` until the server has replied. */
let user;
let isSessionRequested = false;
/** Redraws the page. */
let reload;

async function send(path, body) {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`streaming/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
  const reply = await response.json();
  if (response.ok) return reply;
  if (response.status === 401 && path === "order") signedIn("");
  throw new Error(reply.error);
}

const command = (name, request) => send("order", { order: name, request });

/** Opens a dialog and passes its inputs to `act`. If `act` fails, the dialog stays open and shows the error. */
function ask(title, fields, label, act) {
  const dialog = byId("dialog");
  const inputs = fields.map(([text, more]) =>
    make("input", "", { required: true, ariaLabel: text, placeholder: text, ...more })
  );
  const problem = make("p", "", { role: "alert" });
  const form = make("form");
  const submit = make("button", label);
  form.append(make("h2", title), ...inputs, problem, submit, button("Cancel", () => dialog.close()));
  form.onsubmit = async (event) => {
    event.preventDefault();
    submit.disabled = true;
    try {
      await act(...inputs.map(({ value }) => value));
      dialog.close();
      reload();
    } catch (error) {
      problem.textContent = error.message;
    }
    submit.disabled = false;
  };
  dialog.replaceChildren(form);
  dialog.showModal();
}

function signedIn(name) {
  if (user === name) return;
  user = name;
  const account = byId("account");
  account.hidden = false;
  const out = async () => {
    await send("logout", {});
    signedIn("");
  };
  account.replaceChildren(
    ...(name === "" ? [button("Sign in", signIn)] : [make("span", name), button("Sign out", out)]),
  );
  showMessages(undefined);
  showColumns();
  reload();
}

function signIn() {
  const fields = [
    ["User", { autocomplete: "username" }],
    ["Password", { type: "password", autocomplete: "current-password" }],
  ];
  ask("Sign in", fields, "Sign in", async (name, password) => {
    const reply = await send("login", { user: name, password });
    signedIn(reply.user);
  });
}

/** Extra columns for signed-in users. Each link puts its command into the URL. */
const ACTIONS = {
  subscriptions: [
    "Position",
    "",
    (row) => link("Reset", "subscriptions", { channel: row.channel, reset: row.id }),
  ],
  clients: ["Connection", "", (row) => link("Evict", "clients", { evict: row.id })],
  sessions: ["Session", "", (row) => link("Inspect", "sessions", { account: row.account, inspect: row.client_id })],
  retained: ["Topics", "", (row) => link("Browse", "retained", { browse: row.account })],
};

function showColumns() {
  for (const [list, action] of Object.entries(ACTIONS)) {
    const columns = COLUMNS[list];
    const at = columns.indexOf(action);
    if (user !== "" && at < 0) columns.push(action);
    if (user === "" && at >= 0) columns.splice(at, 1);
  }
}

/** Removes a parameter from the URL and returns its value. */
function takeParameter(query, name) {
  const value = query.get(name);
  if (value === null) return undefined;
  query.delete(name);
  const text = query.toString();
  history.replaceState(null, "", location.hash.split("?")[0] + (text === "" ? "" : `?${text}`));
  return value;
}

function confirmLinkedCommand(query) {
  const [inspected, browsed] = [takeParameter(query, "inspect"), takeParameter(query, "browse")];
  if (inspected !== undefined) inspectSession({ command, ask }, takeParameter(query, "account"), inspected);
  if (browsed !== undefined) browseRetained({ command, ask }, browsed);
  const client = takeParameter(query, "evict");
  if (client !== undefined) {
    ask(`Disconnect client ${client}?`, [], "Evict", () => command("client.evict", { client }));
  }
  const id = takeParameter(query, "reset");
  if (id === undefined) return;
  const channel = query.get("channel");
  ask(
    `Restart subscription ${id} of channel ${channel} at which sequence?`,
    [["Sequence", { type: "number", min: 1 }]],
    "Reset",
    (sequence) => command("sub.reset", { channel, ids: [Number(id)], sequence: Number(sequence) }),
  );
}

function confirmPurge(channel, title) {
  ask(
    `Remove messages from ${title}`,
    [["Up to sequence", { type: "number", min: 1 }]],
    "Purge",
    (sequence) => command("channel.purge", { channel, before: Number(sequence) + 1 }),
  );
}

function confirmRequeue(channel, title, last) {
  ask(
    `Send the dead letters in ${title} back to where they came from`,
    [["Up to sequence", { type: "number", min: 1, max: last, value: last }]],
    "Requeue",
    async (sequence) => {
      // Each command requeues one batch.
      const request = { channel, up_to: Number(sequence) };
      while ((await command("channel.requeue", request)).requeued > 0);
    },
  );
}

/** Describes the stream or channel whose details are shown, if any. */
function browserTarget({ stream, about }) {
  const shown = stream ?? about;
  if (shown === undefined) return undefined;
  const channel = stream?.channel ?? about.name;
  const title = `${stream === undefined ? "channel" : "stream"} ${shown.name}`;
  return {
    channel,
    kind: stream?.indexed ? stream.kind : "channels",
    version: `${shown.last} ${shown.msgs}`,
    command,
    purge: () => confirmPurge(channel, title),
    requeue: () => confirmRequeue(channel, title, shown.last),
  };
}

async function requestSession() {
  if (isSessionRequested) return;
  isSessionRequested = true;
  try {
    const response = await fetch("streaming/session");
    signedIn((await response.json()).user);
  } catch {
    isSessionRequested = false;
  }
}

/** Called with each status that the page shows. */
export function refresh(status, query, redraw) {
  reload = redraw;
  if (user === undefined) return void requestSession();
  const target = browserTarget(status);
  byId("sign-in-hint").hidden = user !== "" ||
    (target === undefined && !["sessions", "retained"].includes(status.list));
  if (user === "") return;
  confirmLinkedCommand(query);
  showMessages(target);
}

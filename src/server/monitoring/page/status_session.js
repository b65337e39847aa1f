/** The signed-in user, and requests over that user's NATS connection. */

import { reload } from "./status_address.js";
import { natsJson } from "./status_syntax.js";
import { textOf } from "./status_text.js";

/** `user` is "" for nobody, and `undefined` until the server has replied. */
export const session = { user: undefined, account: undefined, clusterId: "" };

/** Counts the sign-ins. A reply says nothing about a session that began after its request. */
let signIns = 0;

export async function loadSession() {
  const askedIn = signIns;
  const { user, account } = await (await fetch("streaming/session")).json();
  if (askedIn === signIns) Object.assign(session, { user, account });
}

/** Rejects with an error that has the HTTP `status`. */
export async function send(path, body, options = {}) {
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  const askedIn = signIns;
  const response = await fetch(`streaming/${path}`, { ...request, ...options });
  const reply = await response.json();
  if (response.ok && path === "login") signIns++;
  if (response.ok) return reply;
  if (response.status === 401 && path !== "login" && session.user !== "" && askedIn === signIns) {
    session.user = "";
    reload();
  }
  throw Object.assign(new Error(reply.error), { status: response.status });
}

export async function command(name, request) {
  const reply = await send("order", { order: name, request });
  if (reply.gone) throw new Error("It does not exist any more.");
  return reply;
}

/** The `act` and `command` of a dialog for an admin command. `requestOf` gets the dialog's values. */
export const administered = (name, requestOf) => ({
  act: (values) => command(name, requestOf(values)),
  command: (values) => natsJson(`_STAN.admin.${session.clusterId}.${name}`, requestOf(values)),
});

/** Another tab may have signed in to another account, so the server compares it. */
export const publish = async (message) => (await send("publish", { ...message, account: session.account })).replies;

/** Sends a request whose reply is JSON, and rejects with the `error` in that. */
export async function request(subject, data, headers = []) {
  const [{ bytes }] = await publish({ subject, data, headers, replies: 1 });
  const reply = JSON.parse(textOf(bytes));
  if (reply.error === undefined) return reply;
  throw Object.assign(new Error(reply.error.description ?? reply.error), { code: reply.error.err_code });
}

export const api = (verb, body) => request(`$JS.API.${verb}`, body === undefined ? "" : JSON.stringify(body));

/**
 * Rejects if what a dialog has said about `stream` may no longer be true. It asks the status, because the permission to
 * remove something does not include `STREAM.INFO`.
 */
export async function checkUnchanged(stream) {
  const name = stream.account ? `${stream.account}/${stream.name}` : stream.name;
  const response = await fetch(`streaming/statusz?${new URLSearchParams({ list: "live", stream: name })}`);
  const { stream: present } = await response.json();
  if (["created", "retention", "max_msgs_per_subject"].some((key) => present?.[key] !== stream[key])) {
    throw new Error(`Stream ${stream.name} has changed meanwhile: cancel, and open this dialog again.`);
  }
}

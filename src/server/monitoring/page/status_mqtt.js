/** The dialogs for an MQTT session and for retained messages. Data from the server is only ever set as text. */

import { button, byId, count, make, size } from "./status_text.js";

const TOPICS_MAX = 50;
const PREVIEW_LENGTH = 2_000;

/** Opens the dialog with what `load` resolves to, or with its error. */
async function show(title, load) {
  const dialog = byId("dialog");
  const parts = await load().catch((error) => [make("p", error.message, { role: "alert" })]);
  dialog.replaceChildren(make("h2", title), ...parts, button("Close", () => dialog.close()));
  if (!dialog.open) dialog.showModal();
}

function listOf(items) {
  const list = make("ul");
  for (const parts of items) list.appendChild(make("li")).append(...parts);
  return list;
}

export function inspectSession({ command, ask }, account, client) {
  void show(`Session of ${client}`, async () => {
    const { session, subscriptions } = await command("session.info", { account, client });
    const remove = () =>
      ask(
        `Remove the session of ${client} with ${count(session.queued)} queued messages?`,
        [],
        "Remove",
        () => command("session.rm", { account, client, id: session.id }),
      );
    return [
      make(
        "p",
        `Queued: ${count(session.queued)}. Expiry: ${session.expiry === undefined ? "never" : `${session.expiry} s`}.`,
      ),
      make("p", `Will: ${session.will_topic ?? "none"}`),
      listOf(subscriptions.map(({ filter, qos }) => [`${filter} (QoS ${qos})`])),
      button("Remove", remove),
    ];
  });
}

export function browseRetained(tools, account, filter = "") {
  const form = make("form");
  const input = make("input", "", {
    value: filter,
    ariaLabel: "Topic filter",
    placeholder: "Topic filter, e.g. home/#",
  });
  form.append(input);
  form.onsubmit = (event) => {
    event.preventDefault();
    browseRetained(tools, account, input.value);
  };
  void show("Retained messages", async () => {
    const request = { account, filter: filter || undefined, limit: TOPICS_MAX };
    const { messages, total, before } = await tools.command("retained.ls", request);
    const rows = messages.map(({ topic, stored_bytes: bytes }) => [
      button(topic, () => inspectRetained(tools, { account, topic, before })),
      ` ${size(bytes)}`,
    ]);
    return [form, make("p", `${count(messages.length)} of ${count(total)}`), listOf(rows)];
  });
}

function inspectRetained({ command, ask }, { account, topic, before }) {
  void show(topic, async () => {
    const { message, data } = await command("retained.message", { account, topic });
    const bytes = Uint8Array.from(atob(data ?? ""), (char) => char.charCodeAt(0));
    const remove = () =>
      ask(
        `Remove the retained message of ${topic}?`,
        [],
        "Remove",
        () => command("retained.rm", { account, filter: topic, before }),
      );
    return [
      make("p", `QoS ${message.qos}, ${size(bytes.length)}`),
      make("pre", new TextDecoder().decode(bytes.subarray(0, PREVIEW_LENGTH))),
      button("Remove", remove),
    ];
  });
}

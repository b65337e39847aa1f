/** The dialogs for an MQTT session and for retained messages. Data from the server is only ever set as text. */

import { ask, inform } from "./status_dialog.js";
import { messageBody } from "./status_payload.js";
import { administered, command } from "./status_session.js";
import { button, count, make, size } from "./status_text.js";

const TOPICS_MAX = 50;

/** Opens the dialog with what `load` resolves to, or with its error. */
async function show(title, load) {
  const parts = await load().catch((error) => [make("p", error.message, { role: "alert" })]);
  inform(title, ...parts);
}

function listOf(items) {
  const list = make("ul");
  for (const parts of items) list.appendChild(make("li")).append(...parts);
  return list;
}

export function inspectSession(account, client) {
  void show(`Session of ${client}`, async () => {
    const { session, subscriptions } = await command("session.info", { account, client });
    const remove = () =>
      ask({
        title: `Remove the session of ${client}?`,
        effect: `This removes its subscriptions and all its queued messages (now ${count(session.queued)}).`,
        ...{ label: "Remove", isDestructive: true },
        ...administered("session.rm", () => ({ account, client, id: session.id })),
      });
    return [
      make(
        "p",
        `Queued: ${count(session.queued)}. Expiry: ${session.expiry === undefined ? "never" : `${session.expiry} s`}.`,
      ),
      make("p", `Will: ${session.will_topic ?? "none"}`),
      make("h3", "Subscriptions"),
      listOf(subscriptions.map(({ filter, qos }) => [`${filter} (QoS ${qos})`])),
      button("Remove", remove),
    ];
  });
}

export function browseRetained(account, filter = "") {
  const form = make("form");
  const input = make("input", "", {
    value: filter,
    ariaLabel: "Topic filter",
    placeholder: "Topic filter, e.g. home/#",
  });
  form.append(input);
  form.onsubmit = (event) => {
    event.preventDefault();
    browseRetained(account, input.value);
  };
  void show("Retained messages", async () => {
    const request = { account, filter: filter || undefined, limit: TOPICS_MAX };
    const { messages, total, before } = await command("retained.ls", request);
    const rows = messages.map(({ topic, stored_bytes: bytes }) => [
      button(topic, () => inspectRetained({ account, topic, before })),
      ` ${size(bytes)}`,
    ]);
    return [form, make("p", `${count(messages.length)} of ${count(total)}`), listOf(rows)];
  });
}

function inspectRetained({ account, topic, before }) {
  void show(topic, async () => {
    const { message, data } = await command("retained.message", { account, topic });
    const remove = () =>
      ask({
        ...{ title: `Remove the retained message of ${topic}?`, label: "Remove", isDestructive: true },
        ...administered("retained.rm", () => ({ account, filter: topic, before })),
      });
    return [
      messageBody({ channel: `QoS ${message.qos}`, bytes: data, size: atob(data).length }),
      button("Remove", remove),
    ];
  });
}

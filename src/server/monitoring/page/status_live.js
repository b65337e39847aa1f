/** Publishes, requests, and watches a subject or an MQTT topic. */

import { addressWith, view } from "./status_address.js";
import { commandBox, field, preview, valuesOf } from "./status_dialog.js";
import { messageBody, messageRow } from "./status_payload.js";
import { publish, request, send } from "./status_session.js";
import { natsMessage, subjectsOfTopic, topicOfSubject } from "./status_syntax.js";
import { box, button, byId, counted, hasChanged, make, whole } from "./status_text.js";

const INTERVAL = 400;
const ROWS_MAX = 200;
const QOS = ["QoS 0", "QoS 1", "QoS 1, retained"];

let stopWatching = () => {};
addEventListener("pagehide", () => stopWatching());

/** Without `user`, hides the view, drops its data and ends its watch. */
export function showLive(user) {
  const section = byId("console");
  section.hidden = !user;
  if (!hasChanged(section, user && [user, location.hash])) return;
  stopWatching();
  const { query } = view();
  const isMqtt = query.has("mqtt");
  section.replaceChildren(...user ? [publisher(query, isMqtt), watcher(query, isMqtt)] : []);
  section.onchange = ({ target: { name, value } }) => {
    if (name !== "to" && name !== "watch") return;
    history.replaceState(null, "", addressWith({ [name]: value }));
    hasChanged(section, [user, location.hash]);
  };
}

function messageOf({ to, headers: lines, data, qos = QOS[0] }, isMqtt) {
  const headers = lines.split("\n").filter((line) => line.trim() !== "");
  const [subject] = isMqtt ? subjectsOfTopic(to) : [to.trim()];
  if (/(^|\.)[*>](\.|$)/.test(subject) && !subject.startsWith("$JS.")) {
    throw new Error("A message cannot be sent to a wildcard.");
  }
  if (qos === QOS[0]) return { subject, headers, data };
  if (qos === QOS[2]) headers.push("Mqtt-Retain: true");
  return { subject: `$MQTT.publish.${subject}`, headers, data, isQueued: true };
}

async function outcomeOf({ isQueued, ...message }, isRequest, isMqtt) {
  if (isQueued) {
    const { queued, missed } = await request(message.subject, message.data, message.headers);
    return [make("p", `Published to ${counted(queued, "queue")}; ${missed} were full.`)];
  }
  const begun = performance.now();
  const [reply] = await publish({ ...message, replies: isRequest ? 1 : 0 });
  if (!isRequest) {
    const sent = `Sent to ${isMqtt ? topicOfSubject(message.subject) : message.subject}`;
    const caveat = isMqtt
      ? "QoS 0 is unconfirmed."
      : "A publish is unconfirmed: Request shows a stream's ack or refusal.";
    return [make("p", `${sent} at ${new Date().toISOString().slice(11, 19)} UTC. ${caveat}`)];
  }
  return [make("p", `Reply after ${Math.round(performance.now() - begun)} ms`), messageBody({ ...reply, channel: "" })];
}

function publisher(query, isMqtt) {
  const [result, line] = [make("div", "", { role: "status" }), commandBox()];
  const buttons = [make("button", "Publish", { className: "primary" }), make("button", "Request", { hidden: isMqtt })];
  const to = { required: true, value: query.get("to") ?? "", placeholder: isMqtt ? "shop/door" : "orders.new" };
  const form = box(
    "form",
    "",
    make("h2", "Publish"),
    field(isMqtt ? "Topic" : "Subject", "to", to),
    ...isMqtt ? [field("Delivery (QoS 1 reaches MQTT clients only)", "qos", { options: QOS })] : [],
    field(isMqtt ? "User properties" : "Headers", "headers", { rows: 2, placeholder: "Name: value" }),
    field("Payload", "data", { rows: 7 }),
    box("div", "bar", ...buttons),
    result,
    line,
  );
  const showCommand = (isRequest) => {
    line.show(preview((values) => {
      const message = messageOf(values, isMqtt);
      return values.to && natsMessage(isRequest || message.isQueued ? "request" : "pub", message);
    }, form));
  };
  form.oninput = () => showCommand(false);
  form.onsubmit = async (event) => {
    event.preventDefault();
    if (result.ariaBusy) return;
    const isRequest = event.submitter === buttons[1];
    showCommand(isRequest);
    result.ariaBusy = "true";
    result.replaceChildren(make("p", "Sending …"));
    try {
      result.replaceChildren(...await outcomeOf(messageOf(valuesOf(form), isMqtt), isRequest, isMqtt));
    } catch (error) {
      result.replaceChildren(make("p", error.message, { role: "alert" }));
    }
    result.ariaBusy = null;
  };
  return form;
}

function watcher(query, isMqtt) {
  const [rows, state, problem] = [
    make("div"),
    make("p", "New messages appear here."),
    make("p", "", { role: "alert" }),
  ];
  const toggle = make("button", "Watch", { className: "primary" });
  const filter = field(isMqtt ? "Topic filter" : "Subject or wildcard", "watch", {
    ...{ required: true, value: query.get("watch") ?? "", placeholder: isMqtt ? "shop/#" : "orders.>" },
  });
  const form = box("form", "bar", filter, toggle, button("Clear", () => rows.replaceChildren()));
  form.onsubmit = async (event) => {
    event.preventDefault();
    const input = filter.lastChild;
    if (input.readOnly) return stopWatching();
    [input.readOnly, toggle.textContent, problem.textContent] = [true, "Stop", ""];
    rows.replaceChildren();
    let [received, dropped] = [0, 0];
    const say = (what) => {
      const losses = dropped === 0 ? "" : `, ${whole.format(dropped)} dropped because the page could not keep up`;
      state.textContent = `${what}: ${whole.format(received)} received${losses}.`;
      state.dataset.level = dropped === 0 ? "" : "warning";
    };
    try {
      for await (const batch of batches(isMqtt ? subjectsOfTopic(input.value) : [input.value.trim()], isMqtt)) {
        for (const message of batch.messages) {
          const channel = isMqtt ? topicOfSubject(message.channel) : message.channel;
          rows.prepend(messageRow({ ...message, channel, sequence: ++received + dropped }));
        }
        dropped += batch.dropped;
        for (const row of [...rows.children].slice(ROWS_MAX)) if (!row.open) row.remove();
        say(`Watching ${input.value}`);
      }
    } catch (error) {
      problem.textContent = error.message;
    }
    say("Stopped");
    [input.readOnly, toggle.textContent] = [false, "Watch"];
  };
  const retained = box(
    "p",
    "",
    "Earlier retained messages are not shown here, but under ",
    make("a", "Retained", { href: "#retained" }),
    ".",
  );
  return box("div", "", make("h2", "Watch"), form, problem, isMqtt ? retained : "", state, rows);
}

/** Polls a subscription until `stopWatching` is called. */
async function* batches(subjects, mqtt) {
  let id;
  let isStopped = false;
  const stop = stopWatching = () => {
    isStopped = true;
    // If this fails, the server ends the watch when it is no longer polled.
    if (id !== undefined) send("watch", { id, stop: true }, { keepalive: true }).catch(() => {});
    id = undefined;
  };
  try {
    ({ id } = await send("watch", { subjects, mqtt }));
    while (!isStopped) {
      yield await send("watch", { id });
      await new Promise((resolve) => setTimeout(resolve, INTERVAL));
    }
  } catch (error) {
    if (!isStopped) throw error;
  } finally {
    stop();
  }
}

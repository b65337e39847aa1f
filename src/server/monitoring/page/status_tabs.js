/** The navigation: a group for each protocol in use, and the lists of the current group. */

import { byId, count, hasChanged, make, setText } from "./status_text.js";

const GROUPS = [
  ["JetStream", { streams: "Streams", consumers: "Consumers", buckets: "Buckets", objects: "Object stores" }],
  ["MQTT", { sessions: "Sessions", retained: "Retained", bridges: "Bridges", hosts: "Hosts" }],
  ["STAN", { channels: "Channels", subscriptions: "Subscriptions", clients: "Clients" }],
  ["Connections", { connections: "Clients", leaves: "Leaf nodes" }],
  ["Live", { live: "NATS subjects", "live?mqtt=1": "MQTT topics" }],
];

function isUsed({ tabs, jetstream, login }, group, list) {
  if (group === "JetStream") return jetstream && (list !== "objects" || tabs.objects > 0);
  if (group === "STAN") {
    return !jetstream || tabs.clients + tabs.subscriptions > 0 || tabs.channels > tabs.stream_channels;
  }
  return group === "Live" ? login : list in tabs;
}

/** Keeps the links while only their numbers change, so that the focus stays. */
function fill(bar, tabs) {
  if (hasChanged(bar, tabs.map(({ list }) => list))) {
    bar.replaceChildren(...tabs.map(({ list, title }) => make("a", title, { href: `#${list}` })));
    for (const link of bar.children) link.append(" ", make("span"), " ", make("span", "", { className: "badge" }));
  }
  tabs.forEach(({ isCurrent, number, stalled }, i) => {
    const link = bar.children[i];
    link.ariaCurrent = isCurrent ? "true" : null;
    setText(link.children[0], number === undefined ? "" : count(number));
    setText(link.children[1], stalled > 0 ? `${count(stalled)} stalled` : "");
  });
}

export function showTabs(status, query) {
  const shown = query.has("consumer") ? status.list : status.stream?.kind ?? status.list;
  const current = shown === "live" && query.has("mqtt") ? "live?mqtt=1" : shown;
  const groups = GROUPS.flatMap(([group, lists]) => {
    const tabs = Object.entries(lists).filter(([list]) => list === current || isUsed(status, group, list))
      .map(([list, title]) => ({
        list,
        title,
        isCurrent: list === current,
        number: status.tabs[list],
        stalled: status.stalled[list],
      }));
    const isCurrent = current in lists;
    if (isCurrent) fill(byId("tabs"), tabs);
    const stalled = isCurrent ? 0 : tabs.find((tab) => tab.stalled)?.stalled;
    return tabs.length === 0 ? [] : [{ list: tabs[0].list, title: group, isCurrent, stalled }];
  });
  fill(byId("groups"), groups);
}

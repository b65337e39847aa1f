/** `fleet`: lists the edge hosts that a hub watches. */
import { sleep } from "../../ports/clock.ts";
import { formatBytes, goDuration } from "../../protocol/measures.ts";
import { byName, type HostView } from "../../protocol/monitoring/host_views.ts";
import { nanosFromMillis } from "../../protocol/units.ts";
import { RETRY_PAUSE } from "./doctor.ts";
import { operatorCommand, type Verb } from "./operator_command.ts";
import { table } from "./table.ts";

/** A new leader reads the statuses within this many pauses. */
const TRIES_MAX = 20;

function stateOf({ state, age_seconds: seconds, findings }: HostView): string {
  if (state === "offline") return `offline for ${goDuration(nanosFromMillis(1_000 * seconds))}`;
  return state === "problem" ? [...new Set(findings.map(({ code }) => code))].join(", ") : state;
}

const list: Verb = {
  name: "ls",
  usage: "",
  summary: "List the edge hosts with their state, backlog and release",
  words: [0, 0],
  async run(call) {
    const ask = () => call.admin.ask<{ hosts: HostView[]; is_loading: boolean }>("fleet.ls", {});
    let reply = await ask();
    for (let tries = 0; reply.is_loading && tries < TRIES_MAX; tries++) {
      reply = await sleep(call.clock, RETRY_PAUSE).then(ask);
    }
    const hosts = reply.hosts.sort(byName);
    const rows = hosts.map((host) => {
      const { name, release, backlog = "", devices = "", disk_free: free } = host;
      const reported = `${goDuration(nanosFromMillis(1_000 * host.age_seconds))} ago`;
      return [name, release, backlog, devices, free === undefined ? "" : formatBytes(free), reported, stateOf(host)];
    });
    const text = table(["HOST", "RELEASE", "BACKLOG", "DEVICES", "FREE DISK", "REPORTED", "STATE"], rows);
    call.tell(hosts, rows.length === 0 ? "no host has reported its status" : text);
  },
};

export const fleet = operatorCommand("fleet", "List the edge hosts of a hub", [list]);

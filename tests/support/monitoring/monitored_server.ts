/** The view that the monitoring pages have of an idle standalone server, with a test's overrides. */
import { RELEASE, VERSION } from "../../../src/config/mod.ts";
import type { Monitored } from "../../../src/server/mod.ts";
import { emptyState } from "../../../src/streaming/mod.ts";

const limits = { max_channels: 10, max_msgs: 2, max_bytes: 3, max_age: 4, max_subscriptions: 5, max_inactivity: 6 };

export function monitoredServer(change: Partial<Monitored> = {}): Monitored {
  return {
    clusterId: "cid",
    serverId: "sid",
    version: VERSION,
    release: RELEASE,
    account: "",
    build: { commit: "", date: "" },
    runtime: "test",
    state: "STANDALONE",
    leader: "here",
    now: 0n,
    monotonic: 0,
    startTime: 0n,
    storeType: "MEMORY",
    limits,
    traffic: { inMessages: 1, inBytes: 2, outMessages: 3, outBytes: 4 },
    files: { open: 0, max: 0 },
    streaming: emptyState(),
    stores: new Map(),
    losses: [],
    problems: { failure: "", warnings: [] },
    places: [],
    ...change,
  };
}

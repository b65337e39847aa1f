import assert from "node:assert/strict";
import { RecordingLog } from "../../../../tests/support/recording_log.ts";
import { defaultOptions } from "../../../config/mod.ts";
import { announceNats, introduceNats } from "./nats_banner.ts";

const server = {
  version: "2.9.24",
  serverName: "n",
  serverId: "N",
  address: { host: "0.0.0.0", port: 4222 },
  cluster: { name: "c" },
  webSocketUrl: "",
};

Deno.test("payloads above 8 MB are warned of, between the configuration file and the address", () => {
  const warning = "WRN Maximum payloads over 8.00 MB are generally discouraged and could lead to poor performance";
  for (const [maxPayload, expected] of [[8 * 1024 * 1024, []], [8 * 1024 * 1024 + 1, [warning]]] as const) {
    const log = new RecordingLog();
    const options = { ...defaultOptions().nats, host: "0.0.0.0", configFile: "a.conf", maxPayload };
    introduceNats(server, options, log);
    announceNats(server, options, log);
    assert.deepEqual(log.lines.slice(3), [
      "INF   Cluster:  c",
      "INF   Name:     n",
      "INF   ID:       N",
      "INF Using configuration file: a.conf",
      ...expected,
      "INF Listening for client connections on 0.0.0.0:4222",
      "INF Server is ready",
    ]);
  }
});

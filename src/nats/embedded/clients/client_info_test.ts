import assert from "node:assert/strict";
import { clientInfo, type InfoSource } from "./client_info.ts";
import { infoFrame } from "../../wire/frames.ts";
import { DEFAULT_NATS_LIMITS } from "../../../../tests/support/nats/default_limits.ts";

const source: InfoSource = {
  serverId: `N${"A".repeat(55)}`,
  serverName: "s".repeat(200),
  version: "2.9.24",
  options: {
    ...DEFAULT_NATS_LIMITS,
    host: "10.0.0.1",
    port: 4222,
    tls: { verify: true },
    cluster: { host: "10.0.0.1", port: 6222 },
  },
  port: 4222,
  maxPayload: 1_048_576,
  authRequired: true,
  cluster: { name: "c".repeat(256), peerUrls: [], peerWebSocketUrls: [], peerLeafUrls: [], hadPeers: true },
  lameDuck: true,
};
const client = { id: 4_000_000_000, address: "fd00:1234:5678:9abc:def0:1234:5678:9abc", nonce: "AAAAAAAAAAAAAAA" };

Deno.test("INFO stays below the 4096 bytes that old clients read, however many servers there are", () => {
  for (const count of [0, 10, 100, 10_000]) {
    const peerUrls = Array.from({ length: count }, (_, i) => `a-server-with-a-long-name-${i}.example.com:4222`);
    const info = clientInfo({ ...source, cluster: { ...source.cluster, peerUrls } }, client) as {
      connect_urls?: string[];
    };
    const { length } = infoFrame(info);
    assert.ok(length < 4_096, `${length} bytes with ${count} servers`);
    assert.ok(count < 100 || info.connect_urls!.length > 40, `${info.connect_urls?.length} URLs`);
  }
});

Deno.test("INFO in lame duck mode omits the server's own URLs and has no duplicates", () => {
  const peerUrls = ["10.0.0.2:4222", "10.0.0.1:4222", "10.0.0.2:4222"];
  const urls = (lameDuck: boolean) =>
    (clientInfo({ ...source, lameDuck, cluster: { ...source.cluster, peerUrls } }, client) as {
      connect_urls: string[];
    })
      .connect_urls;
  assert.deepEqual(urls(false), ["10.0.0.1:4222", "10.0.0.2:4222"]);
  assert.deepEqual(urls(true), ["10.0.0.2:4222", "10.0.0.1:4222"]);
});

Deno.test("INFO has the API level if JetStream is on", () => {
  const levelOf = (jetstream: boolean) =>
    (clientInfo({ ...source, options: { ...source.options, jetstream } }, client) as { api_lvl?: number }).api_lvl;
  assert.deepEqual([levelOf(true), levelOf(false)], [4, undefined]);
});

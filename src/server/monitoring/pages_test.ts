/** The streaming pages as functions of the state. */
import fc from "fast-check";
import assert from "node:assert/strict";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { monitoredServer } from "../../../tests/support/monitoring/monitored_server.ts";
import { StartPosition } from "../../protocol/messages/client_messages.ts";
import { emptyState } from "../../streaming/mod.ts";
import { errorPage, localTime, type Monitored, streamingPage } from "./pages.ts";

/** A server with these channels, a client of the same name each, and nothing else. */
function server(names: readonly string[], change: Partial<Monitored> = {}): Monitored {
  const streaming = emptyState();
  for (const name of names) {
    streaming.channels.set(name, { name, subscriptions: new Map() } as never);
    streaming.clients.set(name, { id: name, heartbeatInbox: `hb.${name}`, subscriptions: new Set() } as never);
  }
  return monitoredServer({ streaming, ...change });
}

// deno-lint-ignore no-explicit-any
function page(path: string, monitored: Monitored): any {
  const [name, query] = path.split("?");
  const response = streamingPage(`/streaming/${name}`, new URLSearchParams(query), monitored)!;
  return response.status === 200 ? JSON.parse(response.body) : response;
}

Deno.test("names are sorted by their bytes", () => {
  const names = ["b", "B", "a.b", "a", "\u{1F600}", "\uFF5E", "é", "a-b"];
  const sorted = ["B", "a", "a-b", "a.b", "b", "é", "\uFF5E", "\u{1F600}"];
  assert.deepEqual(page("channelsz", server(names)).names, sorted);
  assert.deepEqual(page("clientsz", server(names)).clients.map(({ id }: { id: string }) => id), sorted);
});

Deno.test("paging returns the requested range, and invalid values select the default", () => {
  const names = Array.from({ length: 30 }, (_, i) => `c${String(i).padStart(2, "0")}`);
  const number = fc.oneof(fc.integer({ min: -5, max: 40 }).map(String), fc.constantFrom("", "x", "1.5", "0x1", " 1"));
  fc.assert(
    fc.property(number, number, (offset, limit) => {
      const from = /^\d+$/.test(offset) ? Number(offset) : 0;
      const most = /^\d+$/.test(limit) && limit !== "0" ? Number(limit) : 1024;
      const query = `offset=${encodeURIComponent(offset)}&limit=${encodeURIComponent(limit)}`;
      const found = page(`channelsz?${query}`, server(names));
      const expected = names.slice(from, from + most);
      assert.deepEqual(
        [found.offset, found.limit, found.count, found.total, found.names ?? []],
        [from, most, expected.length, 30, expected],
      );
    }),
    { seed: 1 },
  );
});

Deno.test("on an empty server, clients are an empty list and names are absent", () => {
  assert.deepEqual(page("clientsz", server([])).clients, []);
  for (const query of ["", "?subs=1"]) {
    const found = page(`channelsz${query}`, server([]));
    assert.equal("names" in found || "channels" in found, false);
  }
});

Deno.test("only subs=1 lists subscriptions", () => {
  for (const [value, listed] of [["1", true], ["+1", true], ["01", true], ["true", false], ["2", false], ["", false]]) {
    const found = page(`channelsz?subs=${encodeURIComponent(String(value))}`, server(["a"]));
    assert.equal("channels" in found, listed, String(value));
  }
});

Deno.test("a member of a group is shown with its own last sequence, an empty durable group with its last owner", () => {
  const group = { name: "dur:group", lastSent: 9, placeholder: undefined as unknown };
  const member = {
    id: 1,
    clientId: "me",
    formerClientId: "",
    inbox: "in",
    ackInbox: "ack",
    durableName: "",
    group,
    isDurable: true,
    offline: false,
    maxInFlight: 2,
    ackWaitInSecs: 30,
    lastSent: 7,
    pending: new Map([[6, 0], [7, 0]]),
    channel: { name: "foo", last: 9 },
  };
  const monitored = server(["foo"], { leader: "elsewhere" });
  const { subscriptions } = monitored.streaming.channels.get("foo")!;
  subscriptions.set(1, member as never);
  const shown = () => page("channelsz?channel=foo&subs=1", monitored).subscriptions[0];
  assert.deepEqual(shown(), {
    client_id: "me",
    inbox: "in",
    ack_inbox: "ack",
    queue_name: "dur:group",
    is_durable: true,
    is_offline: false,
    max_inflight: 2,
    ack_wait: 30,
    last_sent: 7,
    pending_count: 2,
    is_stalled: true,
    condition: {
      state: "full",
      reason: "the in-flight limit is reached: 2 messages unacknowledged (6, 7)",
      undelivered: 0,
      oldest_unacked: [6, 7],
    },
  });
  Object.assign(member, { clientId: "", formerClientId: "me", offline: true, pending: new Map() });
  group.placeholder = member;
  assert.deepEqual([shown().client_id, shown().last_sent, shown().is_stalled], ["me", 9, false]);
});

Deno.test("a subscription that ends while its page is serialized is shown without a condition", () => {
  const driver = new MachineDriver();
  driver.connect();
  driver.create();
  const [ended] = [driver.sub(), driver.sub()];
  const monitored = monitoredServer({ streaming: driver.machine.state });
  const query = new URLSearchParams("channel=foo&subs=1");
  const value = streamingPage("/streaming/channelsz", query, monitored, (value) => value);
  driver.unsubscribe(ended!);
  assert.deepEqual(JSON.parse(JSON.stringify(value)).subscriptions.map((each: object) => "condition" in each), [
    false,
    true,
  ]);
});

Deno.test("subscriptions of all channels are found by state, channel, client and part of a name", () => {
  const driver = new MachineDriver();
  for (const client of ["ann", "ben"]) driver.connect(client);
  for (const channel of ["b", "a"]) driver.publish(5, channel);
  const all = { position: StartPosition.first };
  driver.sub({ ...all, client: "ann", channel: "b", inFlight: 3 });
  driver.sub({ ...all, client: "ann", channel: "a", durable: "Dur" });
  driver.sub({ ...all, client: "ben", channel: "a", inFlight: 2, group: "g", durable: "d" });
  driver.sub({ client: "ben", channel: "a" });
  const monitored = server([], { streaming: driver.machine.state });
  const found = (query: string) => {
    const { subscriptions, total, states } = page(`subsz?${query}`, monitored);
    assert.equal(total, subscriptions.length);
    return [subscriptions.map((each: Record<string, unknown>) => `${each.channel} ${each.client_id}`).join(), states];
  };
  const states = { full: 2, idle: 1, waiting_for_acks: 1 };
  assert.deepEqual(found(""), ["a ann,a ben,a ben,b ann", states]);
  assert.deepEqual(found("state=full"), ["a ben,b ann", states]);
  assert.deepEqual(found("channel=a&client=ben")[0], "a ben,a ben");
  assert.deepEqual(found("search=dur")[0], "a ann");
  assert.deepEqual(found("search=d:G")[0], "a ben");
  assert.deepEqual(found("channel=none"), ["", {}]);
  assert.deepEqual(page("subsz?offset=1&limit=2", monitored).count, 2);
  const { status, body } = page("subsz?state=x%0Ay", monitored);
  assert.equal(status, 400);
  assert.match(body, /^There is no state "x\\ny": it is one of idle, .*leader_changing\n$/);
});

Deno.test("unknown names return 404, and unknown paths no page", () => {
  assert.deepEqual([page("clientsz?client=x", server([])).status, page("clientsz?client=x", server([])).body], [
    404,
    "Client x not found\n",
  ]);
  assert.equal(page("channelsz?channel=x", server([])).body, "Channel x not found\n");
  assert.equal(streamingPage("/streaming/", new URLSearchParams(), server([])), undefined);
});

Deno.test("role and node id are reported when clustered, and file descriptor counts when known", () => {
  const keys = Object.keys(page("serverz", server([], { role: "Leader", nodeId: "a", files: { open: 3, max: 9 } })));
  assert.deepEqual(keys.slice(4, 8), ["state", "role", "node_id", "now"]);
  assert.deepEqual(keys.slice(-2), ["open_fds", "max_fds"]);
  assert.deepEqual(Object.keys(page("serverz", server([]))).slice(-1), ["out_bytes"]);
});

Deno.test("only the active server of a group is active", () => {
  for (const state of ["STANDALONE", "CLUSTERED", "FT_STANDBY", "FAILED", "SHUTDOWN"]) {
    assert.equal(streamingPage("/streaming/isFTActive", new URLSearchParams(), server([], { state }))!.status, 204);
  }
  const active = streamingPage("/streaming/isFTActive", new URLSearchParams(), server([], { state: "FT_ACTIVE" }))!;
  assert.deepEqual([active.status, active.body], [200, ""]);
});

Deno.test("errors are plain text with a final line end", () => {
  assert.deepEqual(errorPage(404, "Client x not found").body, "Client x not found\n");
});

Deno.test("a formatted time denotes the same instant, without trailing zeros", () => {
  const wall = 1_795_340_807_000_000_000n;
  for (
    const [nanos, digits] of [[0n, ""], [500_000_000n, ".5"], [1n, ".000000001"], [123_456_780n, ".12345678"]] as const
  ) {
    const text = localTime(wall + nanos);
    assert.equal(/T\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/.exec(text)?.[1] ?? "", digits);
    assert.equal(Math.floor(Date.parse(text) / 1000), 1_795_340_807);
  }
});

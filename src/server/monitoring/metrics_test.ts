/** Metrics as a function of the state. */
import assert from "node:assert/strict";
import type { ChannelStore } from "../../ports/store.ts";
import { MsgProto, StartPosition } from "../../protocol/messages/client_messages.ts";
import { Histogram } from "../../protocol/monitoring/histogram.ts";
import { family, histogram, labelText } from "../../protocol/monitoring/metrics_text.ts";
import { MachineDriver } from "../../../tests/support/machine/machine_driver.ts";
import { monitoredServer } from "../../../tests/support/monitoring/monitored_server.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { emptyState, type State } from "../../streaming/mod.ts";
import { MessageTimes } from "./message_times.ts";
import { type Measured, metricsPage } from "./metrics.ts";

const SECOND = 1_000_000_000n;

function server(streaming: State, change: Partial<Measured> = {}): Measured {
  return { ...monitoredServer({ now: 100n * SECOND, streaming }), address: "http://here", nats: {}, ...change };
}

/** A store with messages 1 to `last`, each a second younger than the one before; `reads` counts. */
function storeOf(name: string, last: number, reads: number[] = []): ChannelStore {
  const read = (from: number, _to: number, _max: number, visit: (...message: never[]) => boolean) => {
    reads.push(from);
    const bytes = MsgProto.encode({ sequence: from, subject: name, timestamp: BigInt(from) * SECOND });
    visit(...[from, bytes, 0, bytes.length] as never[]);
    return from + 1;
  };
  return { name, messages: { first: 1, last, count: last, bytes: 10 * last, read } } as never;
}

async function textOf(measured: Measured, query = "", times = new MessageTimes(new VirtualClock())): Promise<string> {
  return (await metricsPage(measured, new URLSearchParams(query), times)).body;
}

/** Returns the value of the only line with this prefix. */
function valueOf(text: string, start: string): number {
  const lines = text.split("\n").filter((line) => line.startsWith(start));
  assert.equal(lines.length, 1, `${start}: ${lines.length} lines`);
  return Number(lines[0]!.slice(lines[0]!.lastIndexOf(" ")));
}

Deno.test("label values are escaped", () => {
  assert.equal(labelText({ a: 'x"} 1\nevil 2 \\', b: "ü\ud800" }), '{a="x\\"} 1\\nevil 2 \\\\",b="ü\ufffd"}');
  assert.equal(labelText({}), "");
  assert.equal(family("a", "gauge", "b", []), "");
});

Deno.test("the buckets of a histogram add up, and each message of a batch counts", () => {
  const times = new Histogram([1, 2]);
  times.add(1);
  times.add(1.5, 3);
  times.add(7);
  assert.deepEqual(histogram("h", "help", { a: "b" }, times).split("\n").slice(2, -1), [
    'h_bucket{a="b",le="1"} 1',
    'h_bucket{a="b",le="2"} 4',
    'h_bucket{a="b",le="+Inf"} 5',
    'h_sum{a="b"} 12.5',
    'h_count{a="b"} 5',
  ]);
});

Deno.test("a durable's lag in messages and seconds, its oldest unacknowledged message and redeliveries", async () => {
  const driver = new MachineDriver();
  driver.connect("me");
  driver.create();
  driver.publish(10);
  const subscription = driver.sub({ durable: "dur", inFlight: 4, position: StartPosition.first, ackWait: 30_000 });
  driver.ack(subscription, 1);
  const { state } = driver.machine;
  const reads: number[] = [];
  const measured = server(state, { stores: new Map([["foo", storeOf("foo", 10, reads)]]) });
  const times = new MessageTimes(new VirtualClock());
  const text = await textOf(measured, "", times);
  const labels = '{channel="foo",client_id="me",durable_name="dur",queue_name="",server_id="http://here"}';
  assert.equal(valueOf(text, `nss_durable_lag_messages${labels}`), 9);
  assert.equal(valueOf(text, `nss_durable_lag_seconds${labels}`), 98);
  assert.equal(valueOf(text, `nss_durable_oldest_unacked_seq${labels}`), 2);
  assert.equal(valueOf(text, `nss_durable_redeliveries_total${labels}`), 0);
  driver.advance(30_000);
  const later = await textOf(measured, "", times);
  assert.equal(valueOf(later, `nss_durable_redeliveries_total${labels}`), 4);
  assert.deepEqual(reads, [2], "a message's time is read once while it is the oldest");
});

Deno.test("with ten thousand channels the response is bounded, reports that, and supports paging", async () => {
  const state = emptyState();
  for (let i = 0; i < 10_000; i++) {
    const name = `c${String(i).padStart(5, "0")}`;
    const maps = { subscriptions: new Map(), durables: new Map(), groups: new Map() };
    const channel = { name, last: 0, limits: {}, ...maps };
    for (let id = 0; id < 3; id++) {
      const subscription = {
        channel,
        clientId: "me",
        durableName: "",
        inbox: "in",
        pending: new Map(),
        maxInFlight: 1,
      };
      channel.subscriptions.set(id, { ...subscription, id, lastSent: 0 });
    }
    state.channels.set(name, channel as never);
  }
  const text = await textOf(server(state));
  assert.equal(text.match(/^nss_chan_last_seq{/gm)!.length, 1024);
  assert.equal(text.match(/^nss_chan_subs_last_sent{/gm)!.length, 2048);
  assert.equal(valueOf(text, "nss_server_channels{"), 10_000);
  assert.equal(valueOf(text, "nss_server_subscriptions{"), 30_000);
  assert.equal(valueOf(text, "nss_server_channels_listed{"), 1024);
  assert.equal(valueOf(text, "nss_server_subscriptions_listed{"), 2048);
  assert.match(await textOf(server(state), "offset=9999&limit=5"), /^nss_chan_last_seq{channel="c09999"/m);
});

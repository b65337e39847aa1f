/** Across a leader change a refused publish stays refused, every other one is stored once, and no reply goes astray. */
import assert from "node:assert/strict";
import { PubAck, PubMsg } from "../../../src/protocol/messages/client_messages.ts";
import { MessageParts } from "../../../src/protocol/messages/message_headers.ts";
import { DecisionTracker } from "../../../src/server/failover/decision_tracker.ts";
import { RecentReplies } from "../../../src/server/failover/recent_replies.ts";
import { ReplyLog, RequestLedger } from "../../../src/server/publish/mod.ts";
import { rounds } from "../../support/series.ts";
import { Harness, stored } from "./harness.ts";
import { CLUSTER } from "./simulated_node.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const STREAMS = {
  unique: {},
  shared: {},
  silent: {},
  identical: {},
  transformed: { subject_transform: { src: "transformed.*", dest: "stored.{{wildcard(1)}}" } },
  // The leader refuses these before it proposes them.
  small: { max_msg_size: 1 },
  // These are refused when they are applied.
  full: { max_msgs: 1, discard: "new" },
};
type StreamName = keyof typeof STREAMS;

class Scenario {
  /** Per reply subject. */
  readonly replies = new Map<string, { seq: number; error?: object }[]>();
  readonly sent = new Map<StreamName, string[]>();

  constructor(readonly sim: Harness) {
    sim.client.subscribe("reply.>", ({ buffer, subjectStart, subjectEnd, payloadStart, payloadEnd }) => {
      const subject = decoder.decode(buffer.subarray(subjectStart, subjectEnd));
      const reply = JSON.parse(decoder.decode(buffer.subarray(payloadStart, payloadEnd)));
      this.replies.set(subject, [...this.replies.get(subject) ?? [], reply]);
    });
  }

  async configure(verb: "CREATE" | "UPDATE", name: string, config: object): Promise<void> {
    const request = JSON.stringify({ name, subjects: [`${name}.*`], ...config });
    const reply = await this.sim.request(`$JS.API.STREAM.${verb}.${name}`, encoder.encode(request));
    assert.equal(JSON.parse(decoder.decode(reply)).error, undefined);
  }

  publish(stream: StreamName, payload: string, reply?: string): void {
    const { client } = this.sim;
    const subject = encoder.encode(`${stream}.x`);
    if (reply === undefined) client.publish(subject, encoder.encode(payload));
    else client.publishRequest(subject, encoder.encode(`reply.${reply}`), encoder.encode(payload));
    this.sent.set(stream, [...this.sent.get(stream) ?? [], payload]);
  }

  /** The payloads by sequence, from 1. */
  async payloads(stream: StreamName): Promise<string[]> {
    const { machine, recorder } = (await this.sim.leader()).server!;
    const { messages } = recorder.channels.get(machine.state.streams.get(stream)!.name)!;
    const parts = new MessageParts();
    const payloads: string[] = [];
    await messages.read(1, messages.last, 10_000_000, (_, buffer, start, end) => {
      parts.find(buffer, start, end);
      payloads.push(decoder.decode(buffer.subarray(parts.dataStart, parts.dataEnd)));
      return true;
    });
    return payloads;
  }
}

/** Publishes before, during and after a kill (even seeds) or a leadership transfer. Followers receive clients late. */
async function changeLeader(seed: number): Promise<void> {
  const sim = await Harness.start({}, seed, { jetstream: true });
  try {
    const scenario = new Scenario(sim);
    for (const [name, config] of Object.entries(STREAMS)) await scenario.configure("CREATE", name, config);
    await sim.pass(1_500);
    const leader = await sim.leader();
    const lag = [0.2, 150, 700][seed % 3]!;
    sim.net.delay = (from, to) => from === "client" && !to.startsWith(leader.name) ? lag : 0.2;
    for (let i = 0; i < 3; i++) {
      scenario.publish("small", `small ${i}`, `small.${i}`);
      scenario.publish("full", `full ${i}`, `full.${i}`);
    }
    await sim.pass(20);
    const refused = [...scenario.replies.values()].filter(([reply]) => reply!.error !== undefined);
    assert.equal(refused.length, 5);
    await scenario.configure("UPDATE", "small", {});
    await scenario.configure("UPDATE", "full", {});
    const changeAt = sim.random.between(5, 25);
    for (let i = 0; i < 30; i++) {
      scenario.publish("unique", `unique ${i}`, `unique.${i}`);
      scenario.publish("shared", `shared ${i}`, "shared");
      scenario.publish("silent", `silent ${i}`);
      scenario.publish("identical", "identical");
      scenario.publish("transformed", `transformed ${i}`);
      await sim.pass(i === changeAt ? sim.random.below(12) / 10 : 10);
      if (i !== changeAt) continue;
      if (seed % 2 === 0) leader.kill();
      else void leader.journal!.handOver();
    }
    await sim.pass(3_000);
    assert.notEqual(await sim.leader(), leader);
    await check(scenario);
  } finally {
    sim.stop();
  }
}

async function check(scenario: Scenario): Promise<void> {
  assert.deepEqual(await scenario.payloads("small"), [], "a refused publish was stored");
  assert.deepEqual(await scenario.payloads("full"), ["full 0"], "a refused publish was stored");
  for (const stream of ["unique", "shared", "silent", "identical", "transformed"] as const) {
    assert.deepEqual(await scenario.payloads(stream), scenario.sent.get(stream), "a publish was lost or doubled");
  }
  for (let i = 0; i < 30; i++) {
    const sequences = scenario.replies.get(`reply.unique.${i}`)?.map(({ seq }) => seq);
    assert.deepEqual([...new Set(sequences)], [i + 1], "a publish with its own reply subject was not acknowledged");
  }
  const shared = scenario.replies.get("reply.shared")!.map(({ seq }) => seq);
  assert.equal(new Set(shared).size, shared.length, "an ack was repeated to a shared reply subject");
}

Deno.test("a leader change neither loses, doubles nor revives a JetStream publish", async () => {
  for (let seed = 1; seed <= rounds(6, 40); seed++) await changeLeader(seed);
});

const repeatable = RecentReplies.prototype.repeatable;
const PLANTED_BUGS = [
  ["sends a refusal that it has not committed", /refused publish was stored/, ReplyLog.prototype, {
    record: (_key: number, send?: () => void) => send?.(),
  }],
  ["does not count the decisions in its log", /refused publish was stored/, DecisionTracker.prototype, {
    applied() {},
  }],
  ["stores a publish that arrives after its predecessor decided it", /stored|doubled/, RequestLedger.prototype, {
    takeDecided: () => false,
  }],
  ["repeats acks to a shared reply subject", /ack was repeated/, RecentReplies.prototype, {
    *repeatable(this: RecentReplies, total: number, since: number) {
      const outcome = { sequence: 1, isDuplicate: false };
      return [...yield* repeatable.call(this, total, since), {
        channel: "$JS.shared",
        subject: encoder.encode("reply.shared"),
        outcome,
      }];
    },
  }],
] as const;

for (const [bug, finding, prototype, methods] of PLANTED_BUGS) {
  Deno.test(`a server that ${bug} is caught`, async () => {
    const original = Object.getOwnPropertyDescriptors(prototype);
    Object.assign(prototype, methods);
    try {
      await assert.rejects(async () => {
        for (const seed of [6, 5]) await changeLeader(seed);
      }, finding);
    } finally {
      Object.defineProperties(prototype, original);
    }
  });
}

Deno.test("a STAN publish that was refused for an unknown client is not stored once that client has connected", async () => {
  const sim = await Harness.start();
  try {
    const message = PubMsg.encode({ clientId: "late", guid: "g", subject: "foo", data: encoder.encode("refused") });
    const reply = await sim.request(`_STAN.pub.${CLUSTER}.foo`, message);
    assert.equal(PubAck.decode(reply!).error, "stan: invalid publish request");
    assert.equal(await sim.connect("late"), "");
    const next = await sim.failOver();
    assert.equal(await sim.publish("late", "foo", "accepted"), "");
    assert.equal(stored(next).length, 1);
  } finally {
    sim.stop();
  }
});

Deno.test("a STAN connect that was refused as a duplicate does not replace the client under the next leader", async () => {
  const sim = await Harness.start();
  try {
    assert.equal(await sim.connect("me", "first"), "");
    assert.equal(await sim.connect("me", "second"), "stan: clientID already registered");
    sim.silence("me", "first");
    const next = await sim.failOver();
    await sim.pass(1_000);
    assert.equal(next.server!.machine.state.clients.get("me")!.heartbeatInbox, "_INBOX.hb.me.first");
  } finally {
    sim.stop();
  }
});

import assert from "node:assert/strict";
import { presence, scriptedDiscovery } from "../../../tests/support/raft/presences.ts";
import { RecordingLog } from "../../../tests/support/recording_log.ts";
import { VirtualClock } from "../../../tests/support/virtual/virtual_clock.ts";
import { claimOf, NO_CLAIM, OPEN, SETTLED } from "./claims.ts";
import { Inheritance } from "./inheritance.ts";
import { InheritedEntry } from "./inherited_entry.ts";

const PREDECESSOR = {
  ...{ last: { index: 5, term: 1 }, members: ["a", "b", "c"], state: { channels: [{ name: "foo", id: 1, since: 2 }] } },
  newestMessages: () => [{ channel: "foo", first: 3, lengths: [1], bytes: Uint8Array.of(9) }],
};
const ENTRY = InheritedEntry.encode({ from: "b", state: Uint8Array.of(7), channels: [], messages: [] });

function claim(id: string, formerIndex: number) {
  return presence(id, { inheritance: OPEN, formerIndex, formerTerm: 1, formerMembers: "a,b,c" });
}

/** Node a of cluster i, whose Go log ends at entry 5. Its replica and its leader role record their calls. */
function setUp(state: { inheritance?: string } = { inheritance: "open" }) {
  const [clock, log, calls] = [new VirtualClock(), new RecordingLog(), [] as string[]];
  const record = (name: string) => (value: unknown = "") => void calls.push(`${name} ${value}`.trim());
  const member = { nodeId: "a", identity: "i", ...state };
  const directory = {
    ...{ member, predecessor: PREDECESSOR },
    updateMember: (changes: object) => Object.assign(member, changes),
    endInheritance: () => (member.inheritance = "settled", "/aside"),
  };
  const node = { isStopped: false, isOver: false, accepts: true, proposed: [] as Uint8Array[] };
  const replica = {
    ...{ doubt: record("doubt"), restore: record("restore"), settle: record("settle"), belongTo: record("belong") },
    snapshotOf: () => Uint8Array.of(7),
  };
  const discovery = scriptedDiscovery(clock);
  const inheritance = new Inheritance({ directory, clock, log, stopped: () => node.isStopped } as never);
  const complete = () =>
    void inheritance.complete({
      ...{ discovery, replica, handOver: record("hand over"), isOver: () => node.isOver },
      propose: (payload: Uint8Array) => (node.proposed.push(payload), node.accepts),
    } as never).then(record("complete"), record("failed"));
  const apply = () => inheritance.apply(ENTRY, replica as never, {} as never);
  return { clock, log, calls, member, node, replica, discovery, inheritance, complete, apply };
}

Deno.test("a node claims its Go log only while the import is open", () => {
  const of = (inheritance?: string) => claimOf({ inheritance } as never, PREDECESSOR as never);
  assert.deepEqual([of(), of("ended")], [NO_CLAIM, { ...NO_CLAIM, inheritance: SETTLED }]);
  assert.deepEqual(of("open"), { inheritance: OPEN, formerIndex: 5, formerTerm: 1, formerMembers: "a,b,c" });
});

Deno.test("during the import, only nodes that know of it may ask for votes", () => {
  const { member, inheritance } = setUp();
  const hears = (from: string) =>
    ["vote", "pre-vote", "append"].map((kind) => inheritance.mayHear({ kind, from } as never));
  inheritance.heard(claim("b", 5));
  inheritance.heard(presence("c"));
  assert.deepEqual([hears("b"), hears("c")], [[true, true, true], [false, false, true]]);
  member.inheritance = "settled";
  assert.deepEqual(hears("c"), [true, true, true]);
});

Deno.test("a node without a Go log learns from its own cluster that the import is done", () => {
  const cases = [[SETTLED, "i", "settled"], [SETTLED, "j", undefined], [OPEN, "i", undefined]] as const;
  for (const [told, identity, expected] of cases) {
    const { member, inheritance } = setUp({});
    inheritance.heard(presence("b", { inheritance: told, identity }));
    assert.equal(member.inheritance, expected);
  }
  const { inheritance } = setUp();
  inheritance.heard(presence("b", { inheritance: SETTLED, identity: "i" }));
  assert.equal(inheritance.isOpen, true);
});

Deno.test("a leader waits for a majority of the Go logs, and says so at once and every ten seconds", async () => {
  const { clock, log, calls, node, discovery, complete } = setUp();
  complete();
  await clock.advance(200);
  assert.equal(log.lines.length, 1);
  await clock.advance(10_349);
  assert.deepEqual([log.lines.length, discovery.surveys[1]], [1, [450, 200]]);
  await clock.advance(1);
  assert.equal(log.lines.length, 2);
  await clock.advance(300);
  discovery.present.push(claim("b", 5));
  node.isOver = true;
  await clock.advance(200);
  assert.deepEqual([calls, node.proposed], [["complete false"], []]);
});

Deno.test("a leader hands over to the node with the furthest Go log, and tries again after 250 ms", async () => {
  const { clock, log, calls, discovery, complete } = setUp();
  discovery.present.push(claim("b", 6), claim("c", 5));
  complete();
  await clock.advance(249);
  assert.deepEqual(log.lines, ['INF node "b" holds the furthest log of the Go cluster: it is to lead']);
  await clock.advance(1);
  assert.deepEqual(calls, ["hand over b", "hand over b"]);
});

Deno.test("the donor proposes its state until that is accepted, and waits until it is applied or the term ends", async () => {
  for (const isApplied of [true, false]) {
    const { clock, calls, node, discovery, inheritance, complete, apply } = setUp();
    discovery.present.push(claim("b", 5), claim("c", 4));
    node.accepts = false;
    complete();
    await clock.advance(249);
    node.accepts = true;
    await clock.advance(1000);
    assert.deepEqual([node.proposed.length, calls], [2, []]);
    assert.deepEqual(InheritedEntry.decode(node.proposed[1]!), {
      ...{ from: "a", state: Uint8Array.of(7), channels: PREDECESSOR.state.channels },
      messages: PREDECESSOR.newestMessages(),
    });
    node.isOver = !isApplied;
    if (isApplied) await apply();
    else inheritance.stepDown();
    await clock.settle();
    assert.equal(calls.at(-1), `complete ${isApplied}`);
  }
});

Deno.test("the state is restored and synced before the Go server's files are set aside", async () => {
  const { log, calls, member, apply } = setUp();
  assert.deepEqual([await apply(), member.inheritance], [true, "settled"]);
  assert.deepEqual(calls, ["doubt", "restore 7", "settle", "belong i"]);
  assert.match(
    log.lines.join("\n"),
    /^INF taking over .*: 0 channels, as node b knows them\nINF .* set aside in \/aside\./,
  );
  const joined = setUp({});
  assert.deepEqual([await joined.apply(), joined.member.inheritance], [true, "settled"]);
  assert.deepEqual(joined.calls, ["restore 7", "settle"]);
});

Deno.test("a failed restore is repeated every second, and a stop leaves the import open", async () => {
  for (const fails of [true, false]) {
    const { clock, log, node, replica, inheritance, apply } = setUp();
    Object.assign(replica, { restore: () => Promise.reject(new Error("broken")) });
    const applied = apply();
    await clock.advance(1999);
    Object.assign(replica, { restore: () => (node.isStopped = true, fails && Promise.reject(new Error("broken"))) });
    await clock.advance(1);
    assert.deepEqual([await applied, inheritance.isOpen], [false, true]);
    assert.equal(log.count(/^ERR Unable to take over the Go cluster's state, trying again: broken$/), 2);
  }
});

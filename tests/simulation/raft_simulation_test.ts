import assert from "node:assert/strict";
import { MUTANTS, mutate } from "./raft_mutants.ts";
import { raftInvariants } from "./raft_invariants.ts";
import { RaftSimulation, raftSimulation } from "./raft_simulation.ts";
import { mutateServers } from "./servers/server_mutants.ts";
import { assertSound, failureText, type InvariantName, Violation } from "./simulation.ts";
import { crc32c } from "../../src/raft/wire/mod.ts";
import { decodeMessage } from "../../src/raft/wire/wire_format.ts";

/** A quick sample; `deno task sim` runs thousands. */
const SEEDS = 100;
/** A planted bug must be caught within this many seeds. */
const MUTANT_SEEDS = 150;

Deno.test(`${SEEDS} runs of Raft nodes keep every invariant under faults, and recover`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const result = await raftSimulation.run(seed, { trace: false });
    assertSound(raftSimulation, result);
  }
});

Deno.test("a seed of the Raft simulation repeats its events", async () => {
  for (const seed of [7, 77, 777]) {
    const first = await raftSimulation.run(seed, { trace: true });
    const second = await raftSimulation.run(seed, { trace: true });
    assert.equal(first.digest, second.digest);
    assert.deepEqual(first.trace, second.trace);
    const untraced = await raftSimulation.run(seed, { trace: false });
    assert.equal(untraced.digest, first.digest);
    assert(first.trace.length > 100);
  }
});

/** Returns the first failure, starting at seed `from`. */
function firstFailure(makeFixture: (seed: number) => RaftSimulation, from = 1): Error {
  for (let seed = from; seed < from + MUTANT_SEEDS; seed++) {
    const { failure } = makeFixture(seed).run();
    if (failure !== undefined) return failure;
  }
  throw new Error(`nothing was found in ${MUTANT_SEEDS} runs`);
}

function isFoundBy(invariant: InvariantName, failure: Error): void {
  assert(failure instanceof Violation && failure.invariant === invariant, failureText(failure));
}

for (const mutant of MUTANTS) {
  Deno.test(`a core that breaks the rule is caught: ${mutant.rule}`, async () => {
    const { makeCore, remove } = await mutate(mutant);
    try {
      const { seed: first, favourites = [] } = mutant;
      firstFailure((seed) => new RaftSimulation({ seed, makeCore, favourites }), first);
    } finally {
      await remove();
    }
  });
}

Deno.test("a driver that sends before it has stored is caught", () => {
  isFoundBy(
    "acknowledged is durable",
    firstFailure((seed) => new RaftSimulation({ seed, bugs: { sendsBeforeStored: true } })),
  );
});

Deno.test("a driver that forgets votes is caught, also by the consequences", () => {
  const bugs = { forgetsVotes: true };
  isFoundBy("acknowledged is durable", firstFailure((seed) => new RaftSimulation({ seed, bugs })));
  firstFailure((seed) => {
    const invariants = raftInvariants().filter(({ name }) => name !== "acknowledged is durable");
    return new RaftSimulation({ seed, bugs, invariants });
  });
});

/** Returns the message with a checksum that matches its possibly corrupt header. */
function withValidChecksum(bytes: Uint8Array): Uint8Array {
  const view = new DataView(bytes.buffer);
  if (bytes.length < 8) return bytes;
  const end = view.getUint32(4, true) + 8;
  if (end <= bytes.length) view.setUint32(0, crc32c(bytes, 4, end), true);
  return bytes;
}

Deno.test("a driver that accepts corrupt messages is caught", () => {
  firstFailure((seed) => {
    const sim = new RaftSimulation({ seed, favourites: ["badNetwork"] });
    sim.network.decode = (bytes, clusterId) => decodeMessage(withValidChecksum(bytes), clusterId);
    return sim;
  });
});

const DISK_BUGS = [
  { file: "wal_recovery.ts", find: "record.synced > at) return next;", replace: "record.synced < 0) return next;" },
  {
    file: "wal_format.ts",
    find: "(version === 1 ? crc32c(payload) : payloadChecksum(payload))",
    replace: "readU32(bytes, at + 28)",
  },
  { file: "hard_state.ts", find: "view.getUint32(0, true) !== crc32c(bytes, 4) || ", replace: "" },
];

for (const { file, ...change } of DISK_BUGS) {
  Deno.test(`a node that accepts a corrupt disk is caught: ${file}`, async () => {
    const { openNodeFiles, remove } = await mutateServers({ changes: [{ file: `raft/log/${file}`, ...change }] });
    try {
      const openFiles = openNodeFiles;
      isFoundBy(
        "damage is noticed",
        firstFailure((seed) => new RaftSimulation({ seed, openFiles, favourites: ["rot"] })),
      );
    } finally {
      await remove();
    }
  });
}

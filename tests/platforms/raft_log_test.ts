/** The Raft log and the vote on this platform's real files, compared with a model after every reopening. */
import assert from "node:assert/strict";
import { HardStateFile } from "../../src/raft/log/hard_state.ts";
import { Wal, type WalEntry } from "../../src/raft/log/wal.ts";
import { RECORD_HEADER, SEGMENT_HEADER } from "../../src/raft/log/wal_format.ts";
import { systemFiles } from "../../src/system/mod.ts";
import { SeededRandom } from "../support/seeded_random.ts";

const OPTIONS = { identity: new Uint8Array(16), segmentBytes: 2000, cacheEntries: 0 };

function inFolder(name: string, run: (folder: string) => void | Promise<void>): void {
  Deno.test(`real files: ${name}`, async () => {
    const folder = Deno.makeTempDirSync({ prefix: "raft-" });
    try {
      await run(folder);
    } finally {
      Deno.removeSync(folder, { recursive: true });
    }
  });
}

function open(folder: string): Wal {
  return new Wal(systemFiles(), `${folder}/node/log`, OPTIONS);
}

function entry(index: number, term: number, size = 20): WalEntry {
  return { index, term, kind: index % 5, payload: new Uint8Array(size).fill(index + term) };
}

function entriesOf(wal: Wal): WalEntry[] {
  const found = wal.lastIndex === wal.baseIndex ? [] : wal.read(wal.baseIndex + 1, wal.lastIndex + 1, Infinity);
  return found.map(({ index, term, kind, payload }) => ({ index, term, kind, payload: Uint8Array.from(payload) }));
}

for (const seed of [1, 2, 3]) {
  inFolder(`the log is appended to, overwritten, compacted and restarted, seed ${seed}`, async (folder) => {
    const random = new SeededRandom(seed);
    let wal = open(folder);
    let [base, term] = [0, 1];
    let model: WalEntry[] = [];
    for (let step = 0; step < 150; step++) {
      const action = random.below(12);
      if (action === 0 && model.length > 0) {
        model = model.slice(0, random.below(model.length));
        term++;
      } else if (action === 1 && model.length > 1) {
        const count = random.between(1, model.length - 1);
        wal.cut(base += count);
        model = model.slice(count);
        while (wal.tidy());
      } else if (action === 2) {
        wal.restart(base += model.length + 10, ++term);
        model = [];
      } else if (action === 3) wal.preallocate();
      const next = entry(base + model.length + 1, term, random.below(600));
      model.push(next);
      wal.append([next], action === 4);
      if (action < 9) continue;
      await wal.sync();
      wal.close();
      wal = open(folder);
      assert.deepEqual([wal.corruption, wal.loss, wal.baseIndex], [undefined, undefined, base]);
      assert.deepEqual(entriesOf(wal), model);
    }
    wal.close();
  });
}

inFolder("a torn tail is truncated, and a flipped bit in synced entries is corruption", (folder) => {
  const entries = [entry(1, 1), entry(2, 1), entry(3, 1)];
  const segment = `${folder}/node/log/00000001.wal`;
  const first = open(folder);
  first.append(entries, true);
  first.close();
  Deno.writeFileSync(segment, new Uint8Array(30).fill(7), { append: true });
  const second = open(folder);
  assert.deepEqual([second.corruption, second.torn, entriesOf(second)], [undefined, 30, entries]);
  second.append([entry(4, 1)], true);
  second.close();
  Deno.writeFileSync(segment, Deno.readFileSync(segment).with(SEGMENT_HEADER + RECORD_HEADER, 0xff));
  const third = open(folder);
  assert.notEqual(third.corruption, undefined);
  third.close();
});

inFolder("the newest vote is found again", (folder) => {
  for (let term = 1; term <= 4; term++) {
    const file = new HardStateFile(systemFiles(), `${folder}/vote`);
    assert.deepEqual(file.state, { term: term - 1, vote: term === 1 ? "" : `node-${term - 1}` });
    file.save({ term, vote: `node-${term}` });
    file.close();
  }
});

/**
 * Flips, truncates and zeroes every file of a real directory at many offsets. The store must never crash, and its
 * errors must name the location.
 */
import assert from "node:assert/strict";
import { StoreFailed } from "../../ports/store.ts";
import { MemoryFiles } from "../../../tests/support/virtual/memory_files.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { contents, copyOfFixture, writeFile } from "../../../tests/support/store/store_fixtures.ts";
import { type messagesOf, put, start } from "../../../tests/support/store/store_messages.ts";
import { Place } from "../../../tests/support/store/store_place.ts";
import {
  inspectClients,
  inspectMessages,
  inspectSubscriptions,
} from "../../../tests/support/store/store_inspection.ts";
import { type Corruption, inspectServer, listChannels } from "./inspect.ts";
import { HEADER_SIZE, MAX_TYPED_PAYLOAD, VERSION_SIZE } from "./format/record.ts";
import { readU32 } from "../../protocol/bytes/bytes.ts";
import { ownMemory } from "../../../tests/support/own_memory.ts";
import { rounds } from "../../../tests/support/series.ts";

const PLACES = rounds(300, 5_000);
const original = contents(copyOfFixture("basic"), "/data");
const paths = [...original.keys()].filter((path) => /\.(dat|idx)$/.test(path)).sort();

type Spoil = (bytes: Uint8Array, at: number, random: SeededRandom) => Uint8Array;

const ways: Readonly<Record<string, Spoil>> = {
  flipped: (bytes, at, random) => bytes.with(at, bytes[at]! ^ (1 << random.below(8))),
  cut: (bytes, at) => bytes.slice(0, at),
  "zero-filled": (bytes, at, random) => bytes.slice().fill(0, at, at + random.between(1, 64)),
};

/** The offsets of record type bytes, which no checksum covers. */
function isType(path: string, at: number): boolean {
  if (!/(clients|subs)\.dat$/.test(path)) return false;
  const bytes = original.get(path)!;
  let record = VERSION_SIZE;
  while (record + HEADER_SIZE <= at) record += HEADER_SIZE + (readU32(bytes, record) & MAX_TYPED_PAYLOAD);
  return at === record + 3;
}

/** A directory like the original but for one file. */
function spoiled(path: string, bytes: Uint8Array): MemoryFiles {
  const files = new MemoryFiles();
  for (const [name, content] of original) {
    const at = name.lastIndexOf("/");
    files.makeDirectory(at < 0 ? "/data" : `/data/${name.slice(0, at)}`);
    writeFile(files, `/data/${name}`, name === path ? bytes : content);
  }
  return files;
}

/** Recovers, reads everything and appends. Any failure must be a store error that names the location. */
async function use(files: MemoryFiles): Promise<"used" | "refused"> {
  const place = new Place(files);
  const store = place.open();
  try {
    const { channels } = await start(store);
    for (const [name, { store: { messages } }] of channels) {
      await readAll(messages);
      put(messages, name, messages.last + 1, "new");
      await messages.flush();
    }
    await store.close();
    return "used";
  } catch (error) {
    assert.ok(error instanceof StoreFailed, `${error}`);
    if (error.code !== "refused") assert.match(causes(error), /file "\/data\/.*", offset \d+/);
    await store.close();
    return "refused";
  }
}

/** An error's text, including its causes. */
function causes(error: unknown): string {
  return error instanceof Error ? `${error.message}; ${causes(error.cause)}` : String(error);
}

async function readAll(messages: Parameters<typeof messagesOf>[0]): Promise<void> {
  for (let from = Math.max(1, messages.first); from <= messages.last;) {
    try {
      from = await messages.read(from, messages.last, 1e6, () => true);
    } catch (error) {
      assert.ok(error instanceof StoreFailed && error.code === "corrupt", `${error}`);
      assert.match(error.message, /\(file ".*", offset \d+\)$/);
      from++;
    }
  }
}

function look(files: MemoryFiles): Corruption[] {
  const found: Corruption[] = [];
  const inspection = { files, directory: "/data", onCorruption: (corruption: Corruption) => found.push(corruption) };
  inspectServer(inspection);
  inspectClients(inspection);
  for (const channel of listChannels(inspection)) {
    inspectSubscriptions(inspection, channel);
    inspectMessages(inspection, channel);
  }
  return found;
}

for (const [way, spoil] of Object.entries(ways)) {
  Deno.test({
    name: `files that were ${way} at seeded places never crash a start, and are told apart`,
    async fn() {
      const random = new SeededRandom(way.length);
      let refused = 0;
      const before = ownMemory();
      for (let i = 0; i < PLACES / 3; i++) {
        const path = paths[i % paths.length]!;
        const bytes = original.get(path)!;
        const at = random.below(Math.min(bytes.length, i % 2 === 0 ? bytes.length : 400));
        const files = spoiled(path, spoil(bytes, at, random));
        const damage = look(files);
        const where = `${path} at ${at}`;
        for (const { file, offset, problem } of damage) assert.ok(file !== "" && offset >= 0 && problem !== "", where);
        const outcome = await use(files);
        if (outcome === "refused") refused++;
        // Corruption in a channel's files or in the clients file must not affect other data.
        const mayRefuse = way === "cut" || path === "server.dat" || at < VERSION_SIZE;
        assert.ok(outcome === "used" || mayRefuse, `refused for ${where}`);
        if (way === "flipped" && !isType(path, at)) assert.ok(damage.length > 0, `no damage is seen in ${where}`);
      }
      assert.ok(refused > 3, `${refused} refused`);
      const grown = ownMemory() - before;
      assert.ok(grown < 256 * 2 ** 20, `${grown} bytes more`);
    },
  });
}

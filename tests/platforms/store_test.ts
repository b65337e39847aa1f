/** The file store's suites on this platform's real files. */
import { silentLog } from "../../src/ports/log.ts";
import type { Store } from "../../src/ports/store.ts";
import { messagesOnly, openFileStore, type OpenFileStoreOptions } from "../../src/store/mod.ts";
import { systemFiles } from "../../src/system/mod.ts";
import { namesSurvive } from "../conformance/channel_names.ts";
import { storeConformance } from "../conformance/store.ts";
import type { StorePlace } from "../conformance/store_scenario.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { TestClock } from "../support/store/store_place.ts";

const root = Deno.makeTempDirSync({ prefix: "store-" });
let folders = 0;
Deno.test.afterAll(() => Deno.removeSync(root, { recursive: true }));

function open(options: OpenFileStoreOptions): Store {
  const clock = new TestClock(1_900_000_000_000_000_000n);
  return openFileStore(options, { files: systemFiles(), clock, log: silentLog, random: new SeededRandom(1) });
}

function place(options: Partial<OpenFileStoreOptions>, wrap?: (store: Store) => Store): StorePlace {
  const directory = `${root}/${folders++}`;
  return {
    open(limits) {
      const store = open({ ...options, directory, limits });
      return wrap?.(store) ?? store;
    },
    persistent: true,
    keepsClients: wrap === undefined,
    fillsGaps: true,
    overhead: 40,
  };
}

storeConformance("real files", () => place({}));
storeConformance("real files, small slices", () => place({ sliceMaxMessages: 3, sync: false }));
storeConformance("real files, one descriptor", () => place({ fileDescriptorsLimit: 1, sliceMaxBytes: 2000 }));
storeConformance("real files of a node", () => place({}, messagesOnly));

for (const replicated of [false, true]) {
  Deno.test(`real files${replicated ? " of a node" : ""}: every name is stored, recovered and deleted`, async () => {
    const directory = `${root}/${folders++}`;
    await namesSurvive(
      () => open({ directory, replicated }),
      () => systemFiles().list(directory).filter(({ isDirectory }) => isDirectory).map(({ name }) => name),
    );
  });
}

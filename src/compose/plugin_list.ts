/**
 * The table of built-in plugins and their loaders. To add one, write a file in `plugins/` and a row here; the command
 * line, its help and the library all use the row.
 */
import { needsFileReader, type Options, type StoreType } from "../config/mod.ts";
import { type ConfigPlugin, type Kinds, Registry } from "./registry.ts";

interface PartRow<K extends keyof Kinds> {
  readonly name: string;
  readonly load: () => Promise<Kinds[K]>;
}

/** The store types and their requirements. */
export const STORES: readonly (PartRow<"store"> & StoreType)[] = [
  { name: "MEMORY", forgets: true, load: async () => (await import("./plugins/memory_store.ts")).memoryStore },
  { name: "FILE", needsFolder: true, load: async () => (await import("./plugins/file_store.ts")).fileStore },
  { name: "SQL", load: async () => (await import("./plugins/sql_store.ts")).sqlStore },
];

const PLUGINS: { readonly [K in keyof Kinds]: readonly PartRow<K>[] } = {
  config: [
    { name: "files", load: async () => (await import("./plugins/file_config.ts")).fileConfig },
    { name: "flags", load: async () => (await import("./plugins/flag_config.ts")).flagConfig },
  ],
  store: STORES,
  encryption: [{ name: "at rest", load: async () => (await import("./plugins/encryption.ts")).encryption }],
  bus: [
    { name: "embedded", load: async () => (await import("./plugins/embedded_nats.ts")).embeddedNats },
    { name: "external", load: async () => (await import("./plugins/external_nats.ts")).externalNats },
    { name: "none", load: async () => (await import("./plugins/no_nats.ts")).noNats },
  ],
  journal: [
    { name: "solo", load: async () => (await import("./plugins/solo_journal.ts")).soloJournal },
    { name: "raft", load: async () => (await import("./plugins/raft_journal.ts")).raftJournal },
  ],
};

/** The names of the plugins that make up one server. */
export interface Choice {
  readonly store: string;
  readonly encryption: string | undefined;
  readonly bus: string;
  readonly journal: string;
}

export function choiceOf({ streaming }: Options): Choice {
  const { store, encrypt, natsServer, cluster } = streaming;
  const talksToNobody = cluster.forceMembers.length > 0;
  return {
    store: store.toUpperCase(),
    encryption: encrypt ? "at rest" : undefined,
    bus: talksToNobody ? "none" : natsServer === "" ? "embedded" : "external",
    journal: cluster.clustered ? "raft" : "solo",
  };
}

/** Loads the configuration plugin that a command line needs. The options that it reads choose the other plugins. */
export async function loadConfigPlugin(args: readonly string[]): Promise<ConfigPlugin> {
  const config = needsFileReader(args) ? "files" : "flags";
  return (await loadPlugins({ config })).get("config", config);
}

/** Loads the chosen built-in plugins, or all of them. {@link Registry.get} reports unknown names. */
export async function loadPlugins(choice?: { readonly [K in keyof Kinds]?: string | undefined }): Promise<Registry> {
  const registry = new Registry();
  const load = async <K extends keyof Kinds>(kind: K) => {
    const rows = PLUGINS[kind].filter(({ name }) => choice === undefined || choice[kind] === name);
    const loaded = await Promise.all(rows.map((row) => row.load()));
    rows.forEach(({ name }, i) => registry.add(kind, name, loaded[i]!));
  };
  await Promise.all([load("config"), load("store"), load("encryption"), load("bus"), load("journal")]);
  return registry;
}

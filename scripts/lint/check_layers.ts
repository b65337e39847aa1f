/** A lint rule: which folder may import which. Each message names the remedy. */
import { isPure, isTest, repositoryPath } from "./places.ts";

interface Layer {
  /** A folder with its slash, or a file. */
  readonly place: string;
  readonly mayImport: readonly string[];
  readonly remedy: string;
}

const throughPorts = "talk through an interface in src/ports and let a plugin in src/compose/plugins/ connect the two";
const infrastructure = [
  "src/store/",
  "src/nats/",
  "src/raft/",
  "src/interop/go_cluster/",
  "src/disk_stall/",
  "src/system/",
];

/** The formats of nats-server's stores and backups. */
const natsFormats = ["src/interop/nats_store/mod.ts", "src/interop/nats_backup/mod.ts"];
const belowServer = ["src/ports/", "src/protocol/", "src/streaming/"];
/** Each folder of the server, followed by the lower folders that it may import. */
const serverLayers = [
  ["replica"],
  ["memory"],
  ["publish", "memory", "replica"],
  ["stan", "publish", "replica"],
  ["failover", "stan", "publish", "replica"],
  ["admin", "stan", "publish", "memory", "replica"],
  ["jetstream", "failover", "stan", "publish", "memory", "replica"],
  ["mqtt", "jetstream", "publish", "memory", "replica"],
  ["modes"],
  ["monitoring"],
].map(([folder, ...lower]) => ({
  place: `src/server/${folder}/`,
  mayImport: [
    ...belowServer,
    ...natsFormats,
    ...lower.map((name) => `src/server/${name}/mod.ts`),
    ...folder === "jetstream" ? ["src/server/recovery/"] : [],
  ],
  remedy: "folders of the server import lower ones only, through their mod.ts; see scripts/lint/check_layers.ts",
}));

/** The folders of the machine, from the lowest. Each may import the ones before it. */
const streamingLayers = ["contents", "core", "streams", "retention", "delivery", "stan", "consumers"].map((
  folder,
  i,
  all,
) => ({
  place: `src/streaming/${folder}/`,
  mayImport: ["src/protocol/", ...all.slice(0, i).map((name) => `src/streaming/${name}/mod.ts`)],
  remedy: "folders of the machine import lower ones only, through their mod.ts; return an effect for anything else",
}));

/** The first entry that contains a file decides what it may import. Its own folder is always allowed. */
const layers: readonly Layer[] = [
  { place: "src/protocol/", mayImport: [], remedy: "pass what it needs as an argument" },
  {
    place: "src/raft/core/",
    mayImport: ["src/protocol/assert.ts"],
    remedy: "pass what it needs as an argument, bytes and numbers only",
  },
  { place: "src/config/", mayImport: ["src/protocol/"], remedy: "pass what it needs as an argument" },
  { place: "src/ports/", mayImport: ["src/protocol/"], remedy: "ports may use only the protocol's types" },
  ...streamingLayers,
  { place: "src/streaming/", mayImport: ["src/protocol/"], remedy: "return an effect and let src/server perform it" },
  { place: "src/raft/", mayImport: ["src/raft/core/", "src/ports/", "src/protocol/"], remedy: throughPorts },
  ...infrastructure.map((place) => ({ place, mayImport: ["src/ports/", "src/protocol/"], remedy: throughPorts })),
  { place: "src/interop/nats_store/", mayImport: ["src/ports/", "src/protocol/"], remedy: throughPorts },
  {
    place: "src/interop/nats_backup/",
    mayImport: ["src/interop/nats_store/formats.ts", "src/ports/", "src/protocol/"],
    remedy: throughPorts,
  },
  {
    place: "src/interop/nats_import/",
    mayImport: ["src/interop/nats_store/mod.ts", "src/ports/", "src/protocol/"],
    remedy: "pass what it needs as an argument, and have src/compose connect it to the server",
  },
  {
    place: "src/interop/migrate/",
    mayImport: [...natsFormats, "src/config/language/", "src/ports/", "src/protocol/"],
    remedy: "pass what it needs as an argument, or have src/commands connect the two",
  },
  {
    place: "src/server/recovery/",
    mayImport: [
      ...belowServer,
      "src/server/replica/mod.ts",
      "src/server/memory/mod.ts",
      "src/server/server_dependencies.ts",
    ],
    remedy: "recovery runs before requests are served, and uses only the replica",
  },
  ...serverLayers,
  { place: "src/server/", mayImport: belowServer, remedy: throughPorts },
  {
    place: "src/compose/registry.ts",
    mayImport: ["src/ports/", "src/protocol/", "src/config/"],
    remedy: "a plugin brings what it needs itself",
  },
  ...["src/compose/plugins/", "src/compose/wiring/"].map((place) => ({
    place,
    mayImport: [
      "src/compose/registry.ts",
      "src/compose/plugins/",
      "src/compose/wiring/",
      ...infrastructure.filter((place) => place !== "src/system/"),
      "src/server/solo_journal.ts",
      "src/ports/",
      "src/protocol/",
      "src/config/",
    ],
    remedy: "plugins connect the parts below the server",
  })),
  {
    place: "src/compose/",
    mayImport: [
      "src/interop/nats_import/mod.ts",
      "src/server/",
      "src/disk_stall/mod.ts",
      "src/streaming/",
      "src/config/",
      "src/ports/",
      "src/protocol/",
    ],
    remedy: "offer it through a plugin in src/compose/plugins/",
  },
  {
    place: "src/process/",
    mayImport: [
      "src/compose/mod.ts",
      "src/server/mod.ts",
      "src/config/",
      "src/system/",
      "src/ports/",
      "src/protocol/",
    ],
    remedy: "the process starts a server through src/compose/mod.ts and knows no part of it",
  },
  {
    place: "src/library/",
    mayImport: [
      "src/compose/mod.ts",
      "src/compose/built_ins.ts",
      "src/process/",
      "src/config/",
      "src/system/",
      "src/ports/",
      "src/protocol/",
    ],
    remedy: "the library starts a server through src/compose/mod.ts and knows no part of it",
  },
  {
    place: "mod.ts",
    mayImport: [
      "src/library/",
      "src/compose/mod.ts",
      "src/compose/built_ins.ts",
      "src/config/",
      "src/ports/",
      "src/protocol/",
    ],
    remedy: "offer it through src/library/ or a plugin in src/compose/plugins/",
  },
  {
    place: "src/commands/",
    mayImport: [
      "src/compose/mod.ts",
      "src/compose/stopped_server.ts",
      "src/compose/nats_server_store.ts",
      "src/compose/plugins/",
      "src/compose/wiring/",
      "src/interop/go_cluster/",
      "src/interop/nats_import/mod.ts",
      "src/interop/migrate/mod.ts",
      "src/raft/mod.ts",
      "src/store/",
      "src/config/",
      "src/ports/",
      "src/protocol/",
    ],
    remedy: "a command works with a server put together by src/compose/mod.ts, and with what cli.ts gives it",
  },
  {
    place: "cli.ts",
    mayImport: ["mod.ts", "src/commands/", "src/compose/mod.ts", "src/process/", "src/config/", "src/system/"],
    remedy: "offer it in mod.ts or src/process/mod.ts",
  },
];

/** Runtime modules without I/O. All others may be imported only by src/system/. */
const harmlessModules = ["node:zlib", "node:crypto"];

/** Returns why `importer` must not import `specifier`, or `undefined` if it may. Paths are relative to the root. */
export function layerViolation(importer: string, specifier: string): string | undefined {
  if (isTest(importer)) return undefined;
  const layer = layers.find(({ place }) => contains(place, importer));
  if (layer === undefined) {
    return importer.startsWith("src/")
      ? `${importer} is in no layer; add it to scripts/lint/check_layers.ts`
      : undefined;
  }
  if (!specifier.startsWith(".")) return moduleViolation(importer, specifier);
  const target = resolve(importer, specifier);
  if (contains(layer.place, target)) return undefined;
  if (layer.mayImport.some((place) => contains(place, target))) return undefined;
  return `${layer.place} must not import ${target}; ${layer.remedy}`;
}

function moduleViolation(importer: string, specifier: string): string | undefined {
  // node:buffer has no I/O, so even pure files may use it.
  if (specifier === "node:buffer") return undefined;
  if (isPure(importer)) return `a pure file imports no package; pass what ${specifier} gives as an argument`;
  if (!specifier.startsWith("node:") || harmlessModules.includes(specifier)) return undefined;
  if (importer.startsWith("src/system/")) return undefined;
  // This file takes only the address functions, which have no I/O.
  if (importer.endsWith("/operators/address_ranges.ts") && specifier === "node:net") return undefined;
  return `only src/system/ touches the machine; use a port in src/ports instead of ${specifier}`;
}

function contains(place: string, path: string): boolean {
  return place.endsWith("/") ? path.startsWith(place) : path === place;
}

function resolve(importer: string, specifier: string): string {
  const parts = importer.split("/").slice(0, -1);
  for (const part of specifier.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== ".") parts.push(part);
  }
  return parts.join("/");
}

const plugin: Deno.lint.Plugin = {
  name: "layers",
  rules: {
    imports: {
      create(context) {
        const path = repositoryPath(context.filename);
        const check = (source: Deno.lint.Node | null | undefined) => {
          if (source?.type !== "Literal" || typeof source.value !== "string") return;
          const message = layerViolation(path, source.value);
          if (message !== undefined) context.report({ node: source, message });
        };
        return {
          ImportDeclaration: (node) => check(node.source),
          ExportNamedDeclaration: (node) => check(node.source),
          ExportAllDeclaration: (node) => check(node.source),
          ImportExpression: (node) => check(node.source),
        };
      },
    },
  },
};
export default plugin;

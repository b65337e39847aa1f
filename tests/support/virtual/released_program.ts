/** Loads an earlier release into this process, so that it runs on the virtual clock, network and disks. */
import { pathToFileURL } from "node:url";
import type { Release } from "../../../scripts/releases.ts";
import type { Program } from "../mqtt/mqtt_site.ts";
import { unpackRelease } from "../releases.ts";

/** `folder` must exist for as long as the program runs. */
export async function loadRelease(folder: string, release: Release): Promise<Program> {
  unpackRelease({ folder }, release, "tests/support/virtual/preloaded.ts");
  const root = pathToFileURL(`${folder}/release/`);
  // The release must recognize the error classes that the virtual disks and sockets throw.
  for (const path of ["src/ports/files.ts", "src/ports/network.ts"]) {
    Deno.writeTextFileSync(new URL(path, root), `export * from "${import.meta.resolve(`../../../${path}`)}";`);
  }
  const load = (path: string) => import(new URL(`${path}.ts`, root).href);
  await load("tests/support/virtual/preloaded");
  await (await load("src/server/mod")).loadReports();
  const parts = ["src/compose/serve", "src/compose/built_ins", "src/config/mod", "src/config/with_files"];
  return Object.assign({}, ...await Promise.all(parts.map(load)));
}

/**
 * `startServer` for tests. Deno type-checks every file that an import names, so this module computes the server's
 * address at run time. That needs permission to read the sources, and `deno compile` does not include them.
 */
import type { ServerOptions, ServerSettings, StreamingServer } from "./server_types.ts";

export type * from "./server_types.ts";

const library = await import(new URL("../../mod.ts", import.meta.url).href);

/** As `startServer` of `mod.ts`, without the types of plugins. */
export const startServer: (options?: ServerOptions, extras?: ServerSettings) => Promise<StreamingServer> =
  library.startServer;

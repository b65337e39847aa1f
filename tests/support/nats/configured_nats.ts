/** The embedded NATS server, built from a configuration file, without the streaming server. */
import assert from "node:assert/strict";
import { embeddedOptions } from "../../../src/compose/wiring/nats/embedded_options.ts";
import { leafNodesOf } from "../../../src/compose/wiring/nats/leaf_nodes.ts";
import type { NatsServer } from "../../../src/nats/embedded/mod.ts";
import { effectiveOptions, type Options } from "../../../src/config/mod.ts";
import { parseCommandLine } from "../../../src/config/with_files.ts";
import type { System } from "../../../src/compose/registry.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import type { Log } from "../../../src/ports/log.ts";
import { startEmbedded } from "./embedded_nats.ts";
import { systemClock, systemFiles, systemNetwork } from "../../../src/system/mod.ts";

const system = { network: systemNetwork(), files: systemFiles(), clock: systemClock() } as System;

/** Returns the server options for a configuration file with this text. */
export function optionsFrom(text: string): ReturnType<typeof embeddedOptions> {
  return embeddedOptions(parsedFrom(text), system);
}

/** As {@link optionsFrom}, with the `leafnodes` block. */
export async function leafOptionsFrom(text: string): Promise<ReturnType<typeof embeddedOptions>> {
  const leafNodes = await leafNodesOf(parsedFrom(text).nats, system);
  return { ...optionsFrom(text), ...leafNodes && { leafNodes } };
}

function parsedFrom(text: string): Options {
  const io = { read: (path: string) => path === "x.conf" ? text : Deno.readTextFileSync(path), env: () => undefined };
  const parsed = parseCommandLine(["-c", "x.conf"], io);
  assert.equal(parsed.kind, "run", `the file is refused: ${text}`);
  const { options } = parsed as { options: Options };
  return effectiveOptions(options, () => undefined);
}

/** Runs `test` against a server on free ports, which is closed afterwards. */
export async function withConfigured(
  text: string,
  test: (server: NatsServer) => Promise<void>,
  ports: { readonly clock?: Clock; readonly log?: Log } = {},
): Promise<void> {
  const server = await startEmbedded({ ...optionsFrom(text), host: "127.0.0.1", port: 0 }, ports);
  try {
    await test(server);
  } finally {
    await server.close();
  }
}

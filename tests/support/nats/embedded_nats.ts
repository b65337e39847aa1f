/** An embedded NATS server on a free port of this machine, for tests. */
import { type EmbeddedNatsOptions, type NatsServer, startNatsServer } from "../../../src/nats/embedded/mod.ts";
import { systemClock, systemNetwork, systemPasswordHasher, systemRandom } from "../../../src/system/mod.ts";
import type { Clock } from "../../../src/ports/clock.ts";
import { type Log, silentLog } from "../../../src/ports/log.ts";
import type { Network } from "../../../src/ports/network.ts";
import type { PasswordHasher } from "../../../src/ports/password_hasher.ts";
import { RawNatsClient } from "./raw_nats_client.ts";
import { StillClock } from "../virtual/still_clock.ts";
import { DEFAULT_NATS_LIMITS } from "./default_limits.ts";

const passwords = systemPasswordHasher();
addEventListener("unload", () => passwords.close());

/** Replacements for the server's default dependencies. */
export interface TestPorts {
  readonly network?: Network;
  readonly clock?: Clock;
  readonly log?: Log;
  readonly passwords?: PasswordHasher;
}

/** Starts a server on 127.0.0.1. */
export function startEmbedded(
  options: Partial<EmbeddedNatsOptions> = {},
  ports: TestPorts = {},
): Promise<NatsServer> {
  return startNatsServer(
    { ...DEFAULT_NATS_LIMITS, host: "127.0.0.1", port: 0, ...options },
    { network: systemNetwork(), clock: systemClock(), random: systemRandom(), log: silentLog, passwords, ...ports },
  );
}

/** As {@link withEmbedded}, with a clock that only the test advances. */
export async function withStillTime(
  options: Partial<EmbeddedNatsOptions>,
  test: (server: NatsServer, clock: StillClock) => Promise<void>,
): Promise<void> {
  const clock = new StillClock();
  await clock.advance(1_000);
  await withEmbedded(options, (server) => test(server, clock), { clock });
}

/** Runs `test` against a server that is closed afterwards. */
export async function withEmbedded(
  options: Partial<EmbeddedNatsOptions>,
  test: (server: NatsServer) => Promise<void>,
  ports: TestPorts = {},
): Promise<void> {
  const server = await startEmbedded(options, ports);
  try {
    await test(server);
  } finally {
    await server.close();
  }
}

/** As {@link withEmbedded}, with `count` connections that have received INFO. */
export async function withClients(
  options: Partial<EmbeddedNatsOptions>,
  count: number,
  test: (clients: RawNatsClient[], server: NatsServer) => Promise<void>,
): Promise<void> {
  await withEmbedded(options, async (server) => {
    const clients: RawNatsClient[] = [];
    try {
      for (let i = 0; i < count; i++) clients.push(await RawNatsClient.connect(server.address.port));
      await test(clients, server);
    } finally {
      for (const client of clients) await client.close();
    }
  });
}

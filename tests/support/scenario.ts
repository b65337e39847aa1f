/** A test with real processes. It has its own folder, and everything that it starts is stopped when it ends. */
import { deadline } from "./deadline.ts";
import { type LaunchOptions, ServerProcess } from "./processes/server_process.ts";
import { type ClientOptions, StanClient } from "./stan/stan_client.ts";

export class Scenario {
  readonly folder: string = Deno.makeTempDirSync({ prefix: "scenario-" });
  readonly servers: ServerProcess[] = [];
  readonly #clients: StanClient[] = [];
  readonly #undo: (() => unknown)[] = [];

  /** Starts a server in the scenario's folder. */
  launch(args: readonly string[], options: LaunchOptions = {}): ServerProcess {
    const server = new ServerProcess(args, { cwd: this.folder, ...options });
    this.servers.push(server);
    return server;
  }

  /** Starts a standalone server on a free port and waits until it is ready. */
  async server(
    args: readonly string[] = [],
    options: LaunchOptions = {},
  ): Promise<{ server: ServerProcess; url: string }> {
    const server = await this.launch(["-a", "127.0.0.1", "-p", "-1", ...args], options).ready();
    return { server, url: await server.natsUrl() };
  }

  /** Connects a STAN client. */
  async client(url: string, clientId: string, options: ClientOptions = {}): Promise<StanClient> {
    const client = await StanClient.connect(url, clientId, options);
    this.#clients.push(client);
    return client;
  }

  /** Calls `undo` when the scenario ends. */
  finally(undo: () => unknown): void {
    this.#undo.push(undo);
  }

  /** Closes `client` at the end without waiting: a WebSocket client's close may never finish once its server is killed. */
  closeAtEnd(client: { close(): Promise<unknown> }): void {
    this.finally(() => void client.close());
  }

  async end(failed: boolean): Promise<void> {
    for (const client of this.#clients) client.abandon();
    for (const server of this.servers) await server.kill();
    for (const undo of this.#undo.reverse()) {
      await deadline(Promise.resolve(undo()), () => new Error(`the scenario's cleanup did not finish: ${undo}`));
    }
    if (failed) {
      for (const server of this.servers) console.error(`--- ${server.args.join(" ")}\n${server.tail(15)}`);
    }
    Deno.removeSync(this.folder, { recursive: true });
  }
}

/**
 * Returns a getter for the URL of a server that all tests of a module share. The server starts on first use and is
 * killed after the last test. Each test must use its own channels and clients.
 */
export function sharedServer(args: readonly string[]): () => Promise<string> {
  const fixture = new Scenario();
  let started: Promise<string> | undefined;
  Deno.test.afterAll(() => fixture.end(false));
  return () => started ??= fixture.server(args).then(({ url }) => url);
}

export interface ScenarioOptions {
  readonly ignore?: boolean;
  readonly only?: boolean;
}

/** Declares a test that runs `run` with a fresh {@link Scenario}. */
export function scenario(
  name: string,
  run: (scenario: Scenario) => Promise<void>,
  options: ScenarioOptions = {},
): void {
  Deno.test({
    name,
    ...options,
    // The client library keeps timers of its own for a while after it was closed.
    sanitizeOps: false,
    sanitizeResources: false,
    fn: async () => {
      const fixture = new Scenario();
      let failed = true;
      try {
        await run(fixture);
        failed = false;
      } finally {
        await fixture.end(failed);
      }
    },
  });
}

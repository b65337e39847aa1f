/** Real `nats-server` processes with JetStream whose streams survive a kill, and helpers that read these streams. */
import { type ConsumerInfo, jetstream, jetstreamManager, type JsMsg, type StreamInfo } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";
import { natsServerPath, newerNatsServers, type RealNatsServer, startNatsServer } from "./nats_server.ts";
import { deadline } from "../deadline.ts";
import { freePort, freePorts } from "../ports.ts";
import type { Scenario } from "../scenario.ts";

/** The releases to test with, by name: the installed one and those that `NATS_SERVERS` names. */
export const jetStreamServers: Readonly<Record<string, string>> = {
  ...(natsServerPath === undefined ? {} : { installed: natsServerPath }),
  ...newerNatsServers,
};

export interface StreamMessage {
  readonly sequence: number;
  readonly subject: string;
  readonly text: string;
  readonly time: Date;
}

export interface JetStreamStorage {
  /** In the scenario's folder. */
  readonly folder?: string;
  /** Whether each message is fsynced before it is acknowledged. Needs 2.10 or later. */
  readonly synced?: boolean;
}

export interface JetStreamApplication {
  take(count: number): Promise<readonly JsMsg[]>;
  close(): Promise<void>;
}

export class JetStreamServer {
  readonly url: string;
  readonly #port = freePort();
  readonly #path: string;
  readonly #config: string;
  #server: RealNatsServer | undefined;

  private constructor(path: string, folder: string, synced: boolean, more: string) {
    this.#path = path;
    const sync = synced ? ", sync_interval: always" : "";
    this.#config = `jetstream { store_dir: ${JSON.stringify(folder)}${sync} }\n${more}`;
    this.url = `nats://127.0.0.1:${this.#port}`;
  }

  /** Starts a server that stops with the scenario. `more` is additional configuration. */
  static async start(
    fixture: Scenario,
    path: string,
    more = "",
    { folder = "jetstream", synced = false }: JetStreamStorage = {},
  ): Promise<JetStreamServer> {
    const server = new JetStreamServer(path, `${fixture.folder}/${folder}`, synced, more);
    fixture.finally(() => server.kill());
    await server.restart();
    return server;
  }

  /** Starts a cluster of three, keyed by name. None becomes ready without the others. */
  static async startThree(
    fixture: Scenario,
    path: string,
    synced = false,
  ): Promise<ReadonlyMap<string, JetStreamServer>> {
    const ports = freePorts(3);
    const routes = ports.map((port) => `nats://127.0.0.1:${port}`).join(", ");
    const started = ports.map(async (port, i): Promise<[string, JetStreamServer]> => {
      const cluster = `cluster { name: c, listen: "127.0.0.1:${port}", routes: [${routes}] }`;
      const storage = { folder: `jetstream-${i}`, synced };
      return [`n${i}`, await JetStreamServer.start(fixture, path, `server_name: n${i}\n${cluster}`, storage)];
    });
    return new Map(await Promise.all(started));
  }

  /** The server that leads a stream; `undefined` while none does. */
  async leaderOf(stream: string): Promise<string | undefined> {
    return (await this.#info(stream))?.cluster?.leader;
  }

  /** Returns a stream's message count, or `undefined` while no server replies. */
  async countIn(stream: string): Promise<number | undefined> {
    return (await this.#info(stream))?.state.messages;
  }

  async #info(stream: string): Promise<StreamInfo | undefined> {
    const connection = await connect({ servers: this.url });
    try {
      const manager = await jetstreamManager(connection, { checkAPI: false });
      return await manager.streams.info(stream).catch(() => undefined);
    } finally {
      await connection.close();
    }
  }

  get pid(): number {
    return this.#server!.pid;
  }

  async restart(): Promise<void> {
    this.#server = await startNatsServer({ path: this.#path, port: this.#port, config: this.#config });
  }

  async kill(): Promise<void> {
    await this.#server?.stop();
  }

  /** Stops the server gracefully, as a service manager does. */
  async stop(): Promise<void> {
    await this.#server?.stop("SIGTERM");
  }

  /** An application that uses a consumer until it is closed. */
  async use(stream: string, consumer: string): Promise<JetStreamApplication> {
    const connection = await connect({ servers: this.url });
    const messages = await (await jetstream(connection).consumers.get(stream, consumer)).consume();
    const iterator = messages[Symbol.asyncIterator]();
    return {
      async take(count) {
        const found: JsMsg[] = [];
        while (found.length < count) {
          const next = await deadline(
            iterator.next(),
            () => new Error(`${consumer} gives ${found.length} of ${count}`),
          );
          found.push(next.value as JsMsg);
        }
        return found;
      },
      close: () => connection.close(),
    };
  }

  /** Returns `undefined` if the consumer does not exist. */
  async consumer(stream: string, name: string): Promise<ConsumerInfo | undefined> {
    const connection = await connect({ servers: this.url });
    try {
      return await (await jetstreamManager(connection)).consumers.info(stream, name).catch(() => undefined);
    } finally {
      await connection.close();
    }
  }

  async remove(stream: string): Promise<void> {
    const connection = await connect({ servers: this.url });
    await (await jetstreamManager(connection)).streams.delete(stream);
    await connection.close();
  }

  /** Reads a stream's messages one by one with the client library. */
  async messages(stream: string): Promise<StreamMessage[]> {
    const connection = await connect({ servers: this.url });
    try {
      const manager = await jetstreamManager(connection);
      const { state } = await manager.streams.info(stream);
      if (state.messages === 0) return [];
      const consumer = await manager.jetstream().consumers.get(stream, { opt_start_seq: state.first_seq });
      const found: StreamMessage[] = [];
      for (let left = state.messages; left > 0;) {
        const before = found.length;
        for await (const { seq, subject, data, time, info } of await consumer.fetch({ max_messages: 5_000 })) {
          found.push({ sequence: seq, subject, text: new TextDecoder().decode(data), time: new Date(time) });
          left = info.pending;
          if (left === 0) break;
        }
        if (found.length === before) break;
      }
      return found;
    } finally {
      await connection.close();
    }
  }
}

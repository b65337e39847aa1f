/** Clients and configurations for the tests of JetStream in several accounts. */
import assert from "node:assert/strict";
import { connect, type ConnectionOptions, type NatsConnection } from "@nats-io/transport-node";
import { eventually, TEST_TIMEOUT } from "../../support/deadline.ts";
import { freePorts } from "../../support/ports.ts";
import type { Scenario } from "../../support/scenario.ts";
import { serverInProcess } from "../../support/server_in_process.ts";
import type { Json } from "../jetstream_api/virtual_jetstream.ts";

/** An account with JetStream and one user of the same name, whose password is `p`. */
export function account(name: string, jetstream = "enabled", more = ""): string {
  return `"${name}": { jetstream: ${jetstream}, users: [{ user: "${name}", password: p }], ${more} }`;
}

export function accounts(...entries: readonly string[]): string {
  return `accounts {\n${entries.join("\n")}\n}\n`;
}

export const SYSTEM = "$SYS: { users: [{ user: sys, password: p }] }";

export class Tenant {
  constructor(readonly connection: NatsConnection) {}

  /** `login`: the name of a user with the password `p`, or other credentials. */
  static async connect(fixture: Scenario, servers: string, login: string | ConnectionOptions): Promise<Tenant> {
    const credentials = typeof login === "string" ? { user: login, pass: "p" } : login;
    const connection = await connect({ servers, reconnect: false, ...credentials });
    fixture.finally(() => connection.close());
    return new Tenant(connection);
  }

  async request(subject: string, body: object | string = ""): Promise<Json> {
    const payload = typeof body === "string" ? body : JSON.stringify(body);
    return (await this.connection.request(subject, payload, { timeout: TEST_TIMEOUT })).json();
  }

  api(operation: string, body?: object): Promise<Json> {
    return this.request(`$JS.API.${operation}`, body);
  }

  /** Returns the error code, or 0. */
  async tryStream(name: string, config: object = {}, action = "CREATE"): Promise<number> {
    return codeOf(await this.api(`STREAM.${action}.${name}`, { name, subjects: [`${name}.*`], ...config }));
  }

  async addStream(name: string, config: object = {}): Promise<void> {
    const { error } = await this.api(`STREAM.CREATE.${name}`, { name, subjects: [`${name}.*`], ...config });
    assert.equal(error, undefined, JSON.stringify(error));
  }

  addConsumer(stream: string, name: string, config: object = {}): Promise<Json> {
    const body = { stream_name: stream, config: { durable_name: name, ack_policy: "explicit", ...config } };
    return this.api(`CONSUMER.CREATE.${stream}.${name}`, body);
  }

  async streamNames(): Promise<string[]> {
    const { streams, error } = await this.api("STREAM.NAMES");
    assert.equal(error, undefined);
    return streams ?? [];
  }

  /** Returns the payloads of a stream's messages. */
  async payloads(stream: string): Promise<string[]> {
    const payloads: string[] = [];
    for (let seq = 1;;) {
      const { message } = await this.api(`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
      if (message === undefined) return payloads;
      payloads.push(atob(message.data ?? ""));
      seq = message.seq + 1;
    }
  }

  /** Returns a growing list of all that the account's subscribers can see, as `subject payload`. */
  async spy(): Promise<string[]> {
    const seen: string[] = [];
    this.connection.subscribe(">", {
      callback: (_, message) => void seen.push(`${message.subject} ${message.string()}`),
    });
    await this.connection.flush();
    return seen;
  }
}

export function codeOf(reply: Json): number {
  return reply.error?.err_code ?? 0;
}

export type Node = Awaited<ReturnType<typeof serverInProcess>>;

/** Three nodes in this process, configured as nats-servers are. */
export class Nodes {
  readonly all: Node[] = [];
  readonly #fixture: Scenario;
  readonly #routes = freePorts(3);

  constructor(fixture: Scenario) {
    this.#fixture = fixture;
  }

  /** Starts all nodes, or starts them again, with the configuration that `textOf` returns for each. */
  async start(textOf: (node: number) => string): Promise<void> {
    await Promise.all(this.all.splice(0).map(({ server }) => server.stop()));
    const routes = JSON.stringify(this.#routes.map((port) => `nats://127.0.0.1:${port}`));
    const started = this.#routes.map((port, i) => {
      const node = `server_name: n${i}\ncluster { name: c, listen: "127.0.0.1:${port}", routes: ${routes} }\n`;
      return serverInProcess(this.#fixture, node + textOf(i), `n${i}`);
    });
    this.all.push(...await Promise.all(started));
    await this.leader();
  }

  /** Returns the leader, once every node has announced its version to it. */
  leader(): Promise<Node> {
    return eventually(async () => {
      for (const node of this.all) {
        const { meta_cluster: meta } = JSON.parse((await node.server.page("/jsz", new URLSearchParams()))!.body);
        const isCurrent = meta?.replicas?.filter(({ current }: Json) => current).length === this.all.length - 1;
        if (isCurrent && node.log.count(/Streaming Server is ready/) > 0) return node;
      }
    }, "a leader");
  }
}

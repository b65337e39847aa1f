/** Requests, MQTT connections and admin commands through any node. None is repeated, and `undefined` means no reply. */
import { Buffer } from "node:buffer";
import { type Command, CommandFailed, type CommandIo } from "../../../src/commands/command.ts";
import { silentLog } from "../../../src/ports/log.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import type { SiteNode } from "../../support/mqtt/mqtt_site.ts";
import type { MqttWire } from "../../support/mqtt/mqtt_wire.ts";
import { SocketProcess } from "../../support/virtual/socket_net.ts";
import { ProcessClock } from "../../support/virtual/virtual_clock.ts";
import { NatsConnection } from "../hosts/nats_connection.ts";
import { connectSomewhere } from "../mqtt/devices.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";
import "../../../src/server/admin/mod.ts";

const TIMEOUT = 3_000;

// deno-lint-ignore no-explicit-any
export type Reply = any;

export class Client {
  lastError = "none";
  /** By the server process. */
  readonly #connections = new WeakMap<object, NatsConnection>();
  #count = 0;

  constructor(readonly sim: EdgeSimulation) {}

  /** Returns a connection to a running node. */
  connection(): NatsConnection | undefined {
    const running = this.sim.nodes.filter(({ server }) => server !== undefined);
    if (running.length === 0) return undefined;
    const { server, host } = this.sim.random.pick(running);
    const connection = this.#connections.get(server!) ??
      new NatsConnection(`c${++this.#count}`, this.#network("client"), { host, port: 4222 }, this.sim.clock);
    this.#connections.set(server!, connection);
    return connection;
  }

  async request(subject: string, payload: string | Uint8Array, headers = "", via = this.connection()): Promise<Reply> {
    const bytes = typeof payload === "string" ? Buffer.from(payload) : payload;
    const response = await via?.request(subject, bytes, TIMEOUT, headers);
    const reply = response?.kind === "reply" ? JSON.parse(Buffer.from(response.payload).toString() || "{}") : undefined;
    if (reply === undefined || reply.error) {
      this.lastError = `${subject}: ${reply?.error.description ?? response?.kind}`;
    }
    return reply;
  }

  api(subject: string, request?: object): Promise<Reply> {
    return this.request(`$JS.API.${subject}`, JSON.stringify(request) ?? "");
  }

  /** Repeats an idempotent request until it succeeds. */
  insist(subject: string, request?: object): Promise<Reply> {
    return this.sim.eventually(subject, async () => succeeded(await this.api(subject, request)));
  }

  /** Runs `use` on an MQTT 5 connection, and closes that. Returns `undefined` if the connection fails. */
  async mqtt<T>(id: string, fields: object, use: (wire: MqttWire) => T | Promise<T>): Promise<T | undefined> {
    const wire = (await connectSomewhere(this.sim, id, fields))?.wire;
    if (wire === undefined) return void (this.lastError = `${id} cannot connect`);
    try {
      return await use(wire);
    } catch (error) {
      if (!wire.isEnded) throw error;
    } finally {
      await wire.disconnect();
    }
  }

  /** Runs a command of the program against a node, with `files` as the operator's disk. */
  async command(command: Command, args: readonly string[], { host }: SiteNode, files = new MemoryFiles()) {
    const { sim } = this;
    const network = this.#network("operator");
    const system = { clock: network.clock, random: sim.random.fork(), files, network, log: silentLog };
    const io = {
      files,
      print: () => {},
      printError: (text: string) => sim.note(`${command.name}: ${text.trim()}`),
      interrupted: () => new Promise(() => {}),
      environment: () => undefined,
      systemWith: () => system,
    } as unknown as CommandIo;
    let isDone = false;
    // A server imports its admin commands when the first one arrives.
    sim.spawn(async () => {
      for (; !isDone; await sim.sleep(100)) sim.awaitsImports = true;
    });
    const result = await command.run([...args, "-nats_server", `nats://${host}:4222`, "--wait", "5s"], io).then(
      (code) => ({ code, text: "" }),
      (error) => error instanceof CommandFailed ? { code: error.code, text: error.message } : Promise.reject(error),
    );
    isDone = true;
    sim.note(`${command.name} ${args.join(" ")} exits with ${result.code} ${result.text}`);
    return result;
  }

  #network(name: string): SocketProcess {
    return new SocketProcess(this.sim.net, name, "10.2.0.1", new ProcessClock(this.sim.clock));
  }
}

/** Returns the reply unless it is an error. */
export function succeeded(reply: Reply): Reply {
  return reply?.error === undefined ? reply : undefined;
}

/** A server process with every port and little memory, and the connections that send it extreme input. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import net from "node:net";
import { canLimitMemory, limited, removeGroupOf } from "../processes/control_group.ts";
import { deadline } from "../deadline.ts";
import type { SeededRandom } from "../seeded_random.ts";
import { serverCommand, ServerProcess } from "../processes/server_process.ts";

const LISTENING = {
  nats: /Listening for client connections on .*:(\d+)$/,
  mqtt: /Listening for MQTT clients on .*:(\d+)$/,
  webSocket: /Listening for websocket clients on .*:(\d+)$/,
  route: /Listening for route connections on .*:(\d+)$/,
  http: /Starting http monitor on .*:(\d+)$/,
  leaf: /Listening for leafnode connections on .*:(\d+)$/,
};

export type Port = keyof typeof LISTENING;
export type Bytes = string | Uint8Array;
/** Sends one kind of input, and resolves when the server has handled or refused it. */
export type Shape = (target: Target, random: SeededRandom) => Promise<unknown>;

/** Logins may take long, so that no timeout frees their memory. */
function configOf(maxControlLine: number): string {
  const login = "authorization { user: a, password: a, timeout: 60";
  return `
    listen: "127.0.0.1:-1", server_name: s, max_control_line: ${maxControlLine}, authorization { timeout: 60 }
    http: "127.0.0.1:-1"
    jetstream { store_dir: data }
    mqtt { listen: "127.0.0.1:-1" }
    websocket { listen: "127.0.0.1:-1", no_tls: true, compression: true, handshake_timeout: "60s" }
    cluster { name: c1, listen: "127.0.0.1:-1", ${login} } }
    leafnodes { listen: "127.0.0.1:-1", ${login}, account: A } }
    accounts {
      A { jetstream: enabled, users: [{ user: a, password: a }], imports: [{ service: { account: B, subject: ask } }] }
      B {
        jetstream: enabled, users: [{ user: b, password: b }]
        exports: [{ service: ask, latency: { sampling: headers, subject: latency } }]
      }
      SYS {}
    }
    system_account: SYS`;
}

function joined(parts: Bytes[]): Buffer {
  return Buffer.concat(parts.map((part) => typeof part === "string" ? Buffer.from(part, "latin1") : part));
}

/** A connection that keeps only the end of what it receives, as one character per byte. */
export class Wire {
  text = "";
  isClosed = false;
  readonly #socket: net.Socket;
  #wake = () => {};

  constructor(port: number) {
    this.#socket = net.connect({ port, host: "127.0.0.1", noDelay: true })
      .on("data", (bytes: Buffer) => {
        this.text = this.text.slice(-4_096) + bytes.toString("latin1");
        this.#wake();
      })
      // The server may close any connection, which `isClosed` tells.
      .on("error", () => {})
      .on("close", () => {
        this.isClosed = true;
        this.#wake();
      });
  }

  send(...parts: Bytes[]): Promise<void> {
    const bytes = joined(parts);
    return deadline(
      new Promise((resolve) => this.#socket.write(bytes, () => resolve())),
      () => new Error("a write hangs"),
    );
  }

  /** Sends without waiting, because the server may not read. */
  push(...parts: Bytes[]): void {
    this.#socket.write(joined(parts));
  }

  /** Resolves when the reply has arrived, or the connection has ended. */
  async ask(reply: string, ...parts: Bytes[]): Promise<this> {
    this.text = "";
    const replied = new Promise<void>((resolve) => {
      this.#wake = () => (this.isClosed || this.text.includes(reply)) && resolve();
      this.#wake();
    });
    await this.send(...parts);
    await deadline(
      replied,
      () => new Error(`no ${JSON.stringify(reply)} after ${JSON.stringify(this.text.slice(-200))}`),
    );
    return this;
  }

  flush(...parts: Bytes[]): Promise<this> {
    return this.ask("PONG\r\n", ...parts, "PING\r\n");
  }

  /** Stops reading. */
  stall(): void {
    this.#socket.pause();
  }

  close(): void {
    this.#socket.destroy();
  }
}

export class Target {
  readonly #ports = new Map<Port, number>();
  readonly #directory = Deno.makeTempDirSync();
  readonly #wires: Wire[] = [];
  readonly server: ServerProcess;

  /** Without the right to make a cgroup, only the JavaScript heap is limited. */
  constructor(readonly maxControlLine: number, megabytes = 128) {
    Deno.writeTextFileSync(`${this.#directory}/s.conf`, configOf(maxControlLine));
    this.server = new ServerProcess(["-c", "s.conf"], {
      cwd: this.#directory,
      command: canLimitMemory ? limited(serverCommand(), megabytes * 2 ** 20) : serverCommand(),
      env: canLimitMemory ? { DENO_USE_CGROUPS: "1" } : { DENO_V8_FLAGS: `--max-old-space-size=${megabytes}` },
    });
  }

  async ready(): Promise<this> {
    await this.server.ready();
    for (const [name, line] of Object.entries(LISTENING)) {
      this.#ports.set(name as Port, Number((await this.server.line(line))[1]));
    }
    return this;
  }

  dial(port: Port): Wire {
    const wire = new Wire(this.#ports.get(port)!);
    this.#wires.push(wire);
    return wire;
  }

  nats(user = "a"): Promise<Wire> {
    return this.dial("nats").flush(`CONNECT {"user":"${user}","pass":"${user}","headers":true,"verbose":false}\r\n`);
  }

  /** In milliseconds: the CPU time of the server's main thread, which other load does not change. Only Linux tells it. */
  get time(): number {
    if (Deno.build.os !== "linux" || !this.server.running) return performance.now();
    return parseInt(Deno.readTextFileSync(`/proc/${this.server.pid}/schedstat`)) / 1e6;
  }

  /** Returns the longest time that the server has worked while a client of another account was waiting. */
  async withstand(shape: Shape, random: SeededRandom): Promise<number> {
    const other = await this.nats("b");
    let [isDone, longest] = [false, 0];
    const sent = shape(this, random).finally(() => isDone = true);
    const watched = (async () => {
      for (let isLast = false; !isLast && !other.isClosed; await new Promise((resolve) => setTimeout(resolve, 10))) {
        const begun = this.time;
        isLast = isDone;
        await other.flush();
        longest = Math.max(longest, this.time - begun);
      }
    })();
    await Promise.all([sent, watched]);
    assert.ok(!other.isClosed, `the server has ended:\n${this.server.tail(3).slice(-500)}`);
    assert.deepEqual(this.server.lines.filter((line) => /recovering account|RangeError|TypeError/.test(line)), []);
    for (const wire of this.#wires.splice(0)) wire.close();
    return longest;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const wire of this.#wires) wire.close();
    await this.server.kill();
    removeGroupOf(this.server.pid);
    Deno.removeSync(this.#directory, { recursive: true });
  }
}

/** An HTTP proxy on the loopback interface that supports CONNECT to loopback ports only. */
import { hostPort } from "../../../src/protocol/addresses.ts";

export class HttpProxy implements AsyncDisposable {
  /** The targets of the tunnels so far, as `host:port`. */
  readonly targets: string[] = [];
  /** The bytes that have passed through all tunnels, in both directions. */
  bytes = 0;
  /** While true, requests get status 502. */
  refuses = false;
  readonly #listener: Deno.TcpListener;
  readonly #sockets = new Set<Deno.Conn>();
  readonly #clients = new WeakSet<Deno.Conn>();
  /** Sockets that get neither data nor the close of their peer. */
  readonly #silenced = new WeakSet<Deno.Conn>();
  readonly #tunnels: Promise<void>[] = [];
  readonly #login: string | undefined;
  readonly #accepting: Promise<void>;

  /** With `login`, given as `user:password`, requests without it get status 407. */
  constructor(login?: string, port = 0) {
    this.#listener = Deno.listen({ hostname: "127.0.0.1", port });
    this.#login = login;
    this.#accepting = this.#accept();
  }

  get address(): { readonly host: string; readonly port: number } {
    return { host: "127.0.0.1", port: this.#listener.addr.port };
  }

  get url(): string {
    return `http://${hostPort(this.address.host, this.address.port)}`;
  }

  /** Closes all tunnels. */
  cut(): void {
    for (const socket of this.#sockets) this.#close(socket);
  }

  /** Drops everything that the open tunnels would send to one side. That side sees no error, as on a dead line. */
  silence(side: "clients" | "servers"): void {
    for (const socket of this.#sockets) {
      if (this.#clients.has(socket) === (side === "clients")) this.#silenced.add(socket);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#listener.close();
    await this.#accepting;
    this.cut();
    await Promise.all(this.#tunnels);
  }

  async #accept(): Promise<void> {
    for await (const client of this.#listener) {
      this.#sockets.add(client);
      this.#clients.add(client);
      this.#tunnels.push(this.#tunnel(client).catch(() => {}).finally(() => this.#close(client)));
    }
  }

  async #tunnel(client: Deno.Conn): Promise<void> {
    const buffer = new Uint8Array(4_096);
    const request = new TextDecoder().decode(buffer.subarray(0, await client.read(buffer) ?? 0));
    const reply = (status: string) => client.write(new TextEncoder().encode(`HTTP/1.1 ${status}\r\n\r\n`));
    if (this.#login !== undefined && !request.includes(`Proxy-Authorization: Basic ${btoa(this.#login)}\r\n`)) {
      return void await reply("407 Proxy Authentication Required");
    }
    if (this.refuses) return void await reply("502 Bad Gateway");
    const [, target, port] = /^CONNECT (\S+:(\d+)) HTTP\/1\.1\r\n/.exec(request)!;
    const server = await Deno.connect({ hostname: "127.0.0.1", port: Number(port) });
    this.#sockets.add(server);
    this.targets.push(target!);
    await reply("200 Connection established").catch(() => {});
    await Promise.allSettled([this.#pass(client, server), this.#pass(server, client)]);
  }

  async #pass(from: Deno.Conn, to: Deno.Conn): Promise<void> {
    const buffer = new Uint8Array(65_536);
    try {
      for (let count = await from.read(buffer); count !== null; count = await from.read(buffer)) {
        if (this.#silenced.has(to)) continue;
        this.bytes += count;
        for (let at = 0; at < count;) at += await to.write(buffer.subarray(at, count));
      }
    } finally {
      this.#close(from);
      if (!this.#silenced.has(to)) this.#close(to);
    }
  }

  #close(socket: Deno.Conn): void {
    if (this.#sockets.delete(socket)) socket.close();
  }
}

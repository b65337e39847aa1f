/** Failover between NATS servers, for each way in which servers are discovered and clients authenticate. */
import assert from "node:assert/strict";
import { fromPublic } from "@nats-io/nkeys";
import { Arrivals } from "../../../tests/support/arrivals.ts";
import { makeCredentials, makeUserKey } from "../../../tests/support/nats/nats_credentials.ts";
import { type Login, NATS_PORT, type NatsHost, NatsHosts } from "../../../tests/support/nats/nats_hosts.ts";
import { silentLog } from "../../ports/log.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { systemClock, systemRandom } from "../../system/mod.ts";
import { connectBus } from "./client_bus.ts";
import type { ClientBusOptions } from "./client_bus_options.ts";

/** One way to authenticate. */
interface Admission {
  /** The user information in the URL of each listed server. */
  readonly inUrl?: string;
  readonly options?: Partial<ClientBusOptions>;
  readonly admits?: (login: Login, nonce: string) => boolean;
  readonly tls?: boolean;
}

const user = makeUserKey();
const { credentials } = makeCredentials();

const admissions: Record<string, Admission> = {
  "everybody": {},
  "a user in the URL": { inUrl: "me:p%40ss@", admits: ({ user, pass }) => user === "me" && pass === "p@ss" },
  "a token in the URL": { inUrl: "t0ken@", admits: ({ auth_token }) => auth_token === "t0ken" },
  "a user in the options": {
    options: { user: "me", password: "pw" },
    admits: ({ user, pass }) => user === "me" && pass === "pw",
  },
  "a token in the options": { options: { token: "t0ken" }, admits: ({ auth_token }) => auth_token === "t0ken" },
  "an nkey": {
    options: { nkeySeed: user.seed },
    admits: ({ nkey, sig }, nonce) => nkey === user.publicKey && isSigned(user.publicKey, nonce, sig),
  },
  "credentials": {
    options: { credentials },
    admits: ({ jwt, sig }, nonce) => credentials.includes(String(jwt)) && isSigned(subjectOf(String(jwt)), nonce, sig),
  },
  "TLS, a certificate for each host": { options: { tls: {} }, tls: true },
};

function isSigned(key: string, nonce: string, signature: unknown): boolean {
  return fromPublic(key).verify(new TextEncoder().encode(nonce), Buffer.from(String(signature), "base64url"));
}

function subjectOf(jwt: string): string {
  return JSON.parse(Buffer.from(jwt.split(".")[1]!, "base64url").toString()).sub;
}

/** How the second server becomes known. */
type Acquaintance = "listed" | "learned by name" | "learned by address";

/** Two servers. The second is either advertised by the first or listed by the operator. */
class Pair {
  readonly hosts = new NatsHosts();
  readonly #admission: Admission;
  readonly #acquaintance: Acquaintance;
  readonly #servers = new Map<string, NatsHost>();
  readonly #changes = new Arrivals<string>("places where the connection went");
  #bus: MessageBus | undefined;

  constructor(admission: Admission, acquaintance: Acquaintance) {
    this.#admission = admission;
    this.#acquaintance = acquaintance;
  }

  /** Starts server `a` or `b` at the address. */
  async start(name: "a" | "b", address: string): Promise<void> {
    this.hosts.resolve(`${name}.test`, address);
    const { admits, tls } = this.#admission;
    // Only a server that is dialed by address has one in its certificate.
    const names = name === "b" && this.#acquaintance === "learned by address" ? [address] : [`${name}.test`];
    this.#servers.set(
      name,
      await this.hosts.start({
        address,
        ...(admits === undefined ? {} : { admits }),
        ...(tls ? { certificate: names } : {}),
      }),
    );
  }

  /** Makes `a` advertise `b` at this address. */
  tell(address: string): void {
    if (this.#acquaintance === "listed") return;
    const host = this.#acquaintance === "learned by name" ? "b.test" : address;
    this.#servers.get("a")!.tell([`a.test:${NATS_PORT}`, `${host}:${NATS_PORT}`]);
  }

  stop(name: "a" | "b"): void {
    this.#servers.get(name)!.stop();
  }

  async connect(): Promise<void> {
    const { inUrl = "", options } = this.#admission;
    const listed = this.#acquaintance === "listed" ? ["A.Test", "B.Test"] : ["A.Test"];
    const servers = listed.map((host) => `nats://${inUrl}${host}:${NATS_PORT}`);
    const ports = { network: this.hosts.network, clock: systemClock(), random: systemRandom(), log: silentLog };
    this.#bus = await connectBus({ servers, name: "test", reconnectWait: 1, ...options }, ports);
    this.#bus.onConnection((connected) => connected && this.#changes.push(this.#bus!.url));
  }

  /** Waits until the connection has moved to a server, and checks to which. */
  async movedTo(address: string): Promise<void> {
    await this.#changes.atLeast(1);
    this.#changes.all.shift();
    assert.equal(this.hosts.dialed.at(-1), address);
  }

  async end(): Promise<void> {
    await this.#bus?.close();
    for (const server of this.#servers.values()) server.stop();
  }
}

const [first, second, third, fourth] = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"] as const;

const faults: Record<string, (pair: Pair, acquaintance: Acquaintance) => Promise<void>> = {
  async "is down at the start"(pair, acquaintance) {
    if (acquaintance === "listed") {
      await pair.start("b", second);
      await pair.connect();
      await pair.start("a", first);
      pair.stop("b");
      await pair.movedTo(first);
    } else {
      await pair.start("a", first);
      pair.tell(second);
      await pair.connect();
      await pair.start("b", second);
      pair.stop("a");
      await pair.movedTo(second);
    }
  },
  async "dies later"(pair) {
    await pair.start("a", first);
    await pair.start("b", second);
    pair.tell(second);
    await pair.connect();
    pair.stop("a");
    await pair.movedTo(second);
    await pair.start("a", first);
    pair.stop("b");
    await pair.movedTo(first);
  },
  async "comes back under another address"(pair) {
    await pair.start("a", first);
    await pair.start("b", second);
    pair.tell(second);
    await pair.connect();
    pair.stop("b");
    await pair.start("b", third);
    pair.tell(third);
    pair.stop("a");
    await pair.movedTo(third);
    await pair.start("a", fourth);
    pair.stop("b");
    await pair.movedTo(fourth);
  },
};

for (const acquaintance of ["listed", "learned by name", "learned by address"] as const) {
  for (const [admitted, admission] of Object.entries(admissions)) {
    for (const [failure, run] of Object.entries(faults)) {
      Deno.test(`a server ${acquaintance} that admits ${admitted} ${failure}`, async () => {
        const pair = new Pair(admission, acquaintance);
        try {
          await run(pair, acquaintance);
        } finally {
          await pair.end();
        }
      });
    }
  }
}

Deno.test("if a name resolves to several hosts and one refuses, the next attempt goes to another", async () => {
  const hosts = new NatsHosts();
  hosts.resolve("nats.test", first, second);
  let full = false;
  const servers = [await hosts.start({ address: first, admits: () => !full }), await hosts.start({ address: second })];
  const ports = { network: hosts.network, clock: systemClock(), random: systemRandom(), log: silentLog };
  const bus = await connectBus({ servers: ["nats://nats.test"], name: "test", reconnectWait: 1 }, ports);
  const back = new Promise<void>((resolve) => bus.onConnection((connected) => connected && resolve()));
  full = true;
  servers[0]!.cutOff();
  await back;
  assert.deepEqual(hosts.dialed, [first, first, second]);
  await bus.close();
  for (const server of servers) server.stop();
});

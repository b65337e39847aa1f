/**
 * Listens on all addresses of the machine: with one dual-stack socket where possible, and otherwise one per IP version.
 */
import type { Address, Connection, Listener } from "../../ports/network.ts";

/** Both `0.0.0.0` and `::` mean all addresses of both versions. */
export function isAnyHost(host: string): boolean {
  return host === "0.0.0.0" || host === "::" || host === "";
}

let hostsForAny: readonly string[] | undefined;

/** Returns the hosts to bind for a configured host. */
export function listeningHosts(host: string): readonly string[] {
  return isAnyHost(host) ? hostsForAny ??= findHostsForAny() : [host];
}

/** An IPv6 socket may or may not accept IPv4, and some machines have no IPv6. */
function findHostsForAny(): readonly string[] {
  let six: Deno.TcpListener;
  try {
    six = Deno.listen({ hostname: "::", port: 0 });
  } catch {
    return ["0.0.0.0"];
  }
  try {
    Deno.listen({ hostname: "0.0.0.0", port: (six.addr as Deno.NetAddr).port }).close();
    return ["0.0.0.0", "::"];
  } catch {
    return ["::"];
  } finally {
    six.close();
  }
}

/** Listens on everything that `address` means, with one port. `listen` opens a single listener. */
export async function listenEverywhere(
  address: Address,
  listen: (address: Address) => Promise<Listener>,
  hosts: readonly string[] = listeningHosts(address.host),
): Promise<Listener> {
  const [host, ...more] = hosts;
  const first = await listen({ host: host!, port: address.port });
  if (host === address.host && more.length === 0) return first;
  const { port } = first.address;
  const listeners = [first];
  try {
    for (const host of more) listeners.push(await listen({ host, port }));
  } catch (error) {
    for (const listener of listeners) listener.close();
    throw error;
  }
  return new CommonListener({ host: address.host, port }, listeners);
}

interface Given {
  readonly from: Listener;
  /** Already settled. */
  readonly accepted: Promise<Connection | undefined>;
}

/** Several listeners in one. */
class CommonListener implements Listener {
  readonly address: Address;
  readonly #listeners: readonly Listener[];
  /** The listeners whose accept is pending, or whose result is in {@link #given}. */
  readonly #accepting = new Set<Listener>();
  readonly #given: Given[] = [];
  /** Not a race: each would leave a reaction, and with it a connection, on the promise of an idle listener. */
  readonly #waiting: (() => void)[] = [];

  constructor(address: Address, listeners: readonly Listener[]) {
    this.address = address;
    this.#listeners = listeners;
  }

  async accept(): Promise<Connection | undefined> {
    do {
      for (const from of this.#listeners) if (!this.#accepting.has(from)) this.#acceptFrom(from);
      if (this.#given.length === 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    } while (this.#given.length === 0);
    const { from, accepted } = this.#given.shift()!;
    this.#accepting.delete(from);
    return await accepted;
  }

  #acceptFrom(from: Listener): void {
    this.#accepting.add(from);
    const accepted = from.accept();
    const settled = () => {
      this.#given.push({ from, accepted });
      for (const wake of this.#waiting.splice(0)) wake();
    };
    accepted.then(settled, settled);
  }

  close(): void {
    for (const listener of this.#listeners) listener.close();
  }
}

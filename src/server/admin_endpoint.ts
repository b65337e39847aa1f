/** Receives admin commands while this server leads. The code that executes them is loaded with the first one. */
import type { BusSubscription, Inbound, MessageBus } from "../ports/message_bus.ts";
import { adminSubject } from "../protocol/administration.ts";
import type { Awaitable } from "../protocol/units.ts";
import { copyOf } from "./requests/mod.ts";
import type { Administration, AdministrationDependencies } from "./admin/mod.ts";

/** The lazily loaded `admin/` module. */
export interface AdminModule {
  readonly Administration: new (deps: AdministrationDependencies) => Administration;
}

/** The maximum number of commands in flight. */
const IN_FLIGHT_MAX = 64;

export class AdminEndpoint {
  readonly #bus: MessageBus;
  readonly #clusterId: string;
  readonly #load: () => Awaitable<AdminModule>;
  readonly #deps: AdministrationDependencies;
  #administration: Promise<Administration> | undefined;
  #inFlight = 0;
  #subscription: BusSubscription | undefined;

  constructor(
    bus: MessageBus,
    clusterId: string,
    load: () => Awaitable<AdminModule>,
    deps: AdministrationDependencies,
  ) {
    this.#bus = bus;
    this.#clusterId = clusterId;
    this.#load = load;
    this.#deps = deps;
  }

  open(): void {
    const subject = adminSubject(this.#clusterId, ">");
    const commandStart = new TextEncoder().encode(subject).length - 1;
    this.#subscription ??= this.#bus.subscribe(subject, (message) => {
      const { buffer, subjectStart, subjectEnd } = message;
      const command = new TextDecoder().decode(buffer.subarray(subjectStart + commandStart, subjectEnd));
      // Further commands are dropped; the sender retries.
      if (this.#inFlight < IN_FLIGHT_MAX) void this.#handle(command, copyOf(message));
    });
  }

  close(): void {
    this.#subscription?.unsubscribe();
    this.#subscription = undefined;
  }

  async #handle(command: string, message: Inbound): Promise<void> {
    this.#inFlight++;
    try {
      const administration = await this.#enter();
      await administration?.handle(command, message);
    } finally {
      this.#inFlight--;
    }
  }

  /** Returns `undefined` if loading fails, because the program's files have changed since it started. */
  async #enter(): Promise<Administration | undefined> {
    try {
      return await (this.#administration ??= this.#make());
    } catch (error) {
      this.#administration = undefined;
      this.#deps.log.error(`Admin commands are unavailable; restart the server: ${error}`);
    }
  }

  async #make(): Promise<Administration> {
    const { Administration } = await this.#load();
    return new Administration(this.#deps);
  }
}

/**
 * Receives admin commands while this server leads, in the streaming account and in the system account. The code that
 * executes them is loaded with the first one, or when a restore was left unfinished.
 */
import type { BusSubscription, Inbound, MessageBus } from "../ports/message_bus.ts";
import { adminSubject, PROBE, type ReplyHead } from "../protocol/administration.ts";
import type { ServerInfo } from "../protocol/messages/stored_records.ts";
import { copyOf, replyTo } from "./publish/mod.ts";
import type { AdminCaller, Administration, AdministrationDependencies, DispatchDependencies } from "./admin/mod.ts";
import { UserBus, type UserBusOptions } from "./user_bus.ts";

/** The lazily loaded `admin/` module. */
export interface AdminModule {
  readonly Administration: new (deps: AdministrationDependencies) => Administration;
}

/** Executes the commands. An offline store has no backups or restores. */
type AdminService = Pick<Administration, "handle"> & Partial<Pick<Administration, "adoptRestores" | "endSessions">>;

type EndpointDependencies = DispatchDependencies & Partial<Pick<AdministrationDependencies, "machine">>;

/** An account in which admin commands arrive. */
export interface AdminAccount extends AdminCaller {
  /** Unlike the bus for replies, it receives admin subjects. */
  readonly commands: MessageBus;
}

/** Returns the streaming account, and the system account if there is one. They may be the same account. */
export function adminAccounts(
  { bus, systemAccount }: { readonly bus: MessageBus; readonly systemAccount?: string | undefined },
  info: () => ServerInfo,
  refusals: UserBusOptions["refusals"],
): AdminAccount[] {
  const accountOf = (commands: MessageBus, isSystem: () => boolean) => ({
    commands,
    replies: new UserBus(commands, { refusals }),
    isSystem,
  });
  const streaming = accountOf(bus, () => systemAccount !== undefined && info().account === systemAccount);
  return systemAccount === undefined ? [streaming] : [streaming, accountOf(bus.inAccount!(systemAccount), () => true)];
}

/** The maximum number of commands in flight. */
const IN_FLIGHT_MAX = 64;

export class AdminEndpoint {
  readonly #accounts: readonly AdminAccount[];
  readonly #clusterId: string;
  readonly #load: () => Promise<AdminService>;
  readonly #deps: EndpointDependencies;
  #administration: Promise<AdminService> | undefined;
  #loaded: AdminService | undefined;
  #inFlight = 0;
  #subscriptions: readonly BusSubscription[] | undefined;

  constructor(
    accounts: readonly AdminAccount[],
    clusterId: string,
    load: () => Promise<AdminService>,
    deps: EndpointDependencies,
  ) {
    this.#accounts = accounts;
    this.#clusterId = clusterId;
    this.#load = load;
    this.#deps = deps;
  }

  open(): void {
    const subject = adminSubject(this.#clusterId, ">");
    const commandStart = new TextEncoder().encode(subject).length - 1;
    this.#subscriptions ??= this.#accounts.map((account) =>
      account.commands.subscribe(subject, (message) => {
        const { buffer, subjectStart, subjectEnd } = message;
        if (buffer[message.payloadStart] === PROBE.charCodeAt(0) && message.payloadEnd > message.payloadStart) {
          return this.#identify(message, account);
        }
        const command = new TextDecoder().decode(buffer.subarray(subjectStart + commandStart, subjectEnd));
        // Further commands are dropped; the sender retries.
        if (this.#inFlight < IN_FLIGHT_MAX) void this.#handle(command, copyOf(message), account);
      })
    );
    if (this.#deps.machine?.state.channels.values().some(({ restoreMark }) => restoreMark !== undefined)) {
      void this.#enter().then((administration) => administration?.adoptRestores?.());
    }
  }

  close(): void {
    for (const subscription of this.#subscriptions ?? []) subscription.unsubscribe();
    this.#subscriptions = undefined;
    this.#loaded?.endSessions?.();
  }

  /** Replies before the module is loaded, because the caller waits only briefly for a second cluster. */
  #identify(probe: Inbound, { commands, replies }: AdminAccount): void {
    const { serverId: server, partitions, outbound } = this.#deps;
    const caller = new TextDecoder().decode(probe.buffer.subarray(probe.payloadStart + PROBE.length, probe.payloadEnd));
    const head: ReplyHead = {
      ...{ server, part: 0, place: commands.url },
      ...(partitions === undefined ? commands.isMember?.(caller) === true && { is_local: true } : { shared: true }),
    };
    const [to, bytes] = [replyTo(probe), new TextEncoder().encode(JSON.stringify(head))];
    outbound.replyWhenLeased(() => to !== undefined && outbound.leading && replies.publish(to, bytes));
  }

  async #handle(command: string, message: Inbound, caller: AdminCaller): Promise<void> {
    this.#inFlight++;
    try {
      const administration = await this.#enter();
      await administration?.handle(command, message, caller);
    } finally {
      this.#inFlight--;
    }
  }

  /** Returns `undefined` if loading fails, because the program's files have changed since it started. */
  async #enter(): Promise<AdminService | undefined> {
    try {
      return this.#loaded = await (this.#administration ??= this.#load());
    } catch (error) {
      this.#administration = undefined;
      this.#deps.log.error(`Admin commands are unavailable; restart the server: ${error}`);
    }
  }
}

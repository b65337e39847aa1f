/** Sends admin commands over NATS and waits for the reply of one server, or of all servers. */
import type { Options } from "../../config/mod.ts";
import { sleep } from "../../ports/clock.ts";
import type { MessageBus } from "../../ports/message_bus.ts";
import { besideOptions, connectBeside, placeBeside } from "../../compose/plugins/external_nats.ts";
import {
  type AdminCommand,
  adminSubject,
  type ChannelServer,
  PROBE,
  type ReplyHead,
} from "../../protocol/administration.ts";
import { StartFailed } from "../../protocol/errors.ts";
import { Nuid } from "../../protocol/nuid.ts";
import type { Millis } from "../../protocol/units.ts";
import type { System } from "../../compose/mod.ts";
import { CommandFailed } from "../command.ts";
import { PermissionErrors } from "./permission_errors.ts";
import { ScatterGather, type ScatterGatherOptions } from "./scatter_gather.ts";
import { absenceOf, Responders, type ResponderScope } from "./responders.ts";
import { addresseeOf } from "./addressee.ts";
import { allPages } from "./list_pages.ts";
import { PAGED_LISTS } from "../../protocol/admin_pages.ts";

const PAUSE: Millis = 250;
/** The exit code if no server was reachable or none replied. */
export const NO_REPLY = 2;

/** Remedies for connection errors that a retry would not fix. */
const REMEDIES = new Map<unknown, string>([
  ["BAD_URL", "write it as nats://host:4222"],
  ["AUTHORIZATION", "give credentials with -user and -pass, or with -c a file whose streaming block has them"],
  ["BAD_CREDENTIALS", "check the credential files in the server's options"],
  [
    "CERTIFICATE",
    "give its CA with -tls_client_cacert, and use the host name in its certificate, which must not have expired",
  ],
  ["SECURE_NOT_AVAILABLE", "leave out -secure"],
]);
const UNKNOWN_COMMAND = "there is no admin command";
const LINE_END = 0x0a;
const encoder = new TextEncoder();

/** One server's complete reply. */
export type AdminReply<T> = ReplyHead & T;

interface Body {
  readonly request: object;
  readonly bytes?: Uint8Array | undefined;
}

export interface AdminClientOptions {
  readonly options: Options;
  readonly system: System;
  /** How long to retry while no server replies. */
  readonly wait: Millis;
  /** Whether to retry an unreachable NATS server too. Off by default, so that a mistyped address fails at once. */
  readonly waitsForNats: boolean;
  /** Servers to skip when all must reply. */
  readonly without: readonly string[];
}

/** The replies of the reachable servers, and the servers that are missing. */
export interface Present<T> {
  readonly responses: readonly AdminReply<T>[];
  readonly missing: readonly ChannelServer[];
}

/** Whether the server is of a release that does not have the admin command. */
export function isUnknownCommand(error: unknown): boolean {
  return error instanceof CommandFailed && error.message.startsWith(UNKNOWN_COMMAND);
}

function codeOf({ cause }: StartFailed): unknown {
  return (cause as { code?: unknown }).code;
}

/** A server refuses an expired client certificate with the same error as a wrong password. */
function certificateRemedy(options: Options, system: System): string | undefined {
  const [shown] = system.network.certificates(besideOptions(options, system).tls?.certificate ?? "");
  return shown !== undefined && shown.validUntil < system.clock.wall()
    ? `the certificate ${shown.subject} has expired: renew it, or give another with -tls_client_cert and -tls_client_key`
    : undefined;
}

/** Returns the error of a command that could not connect to NATS. */
export function notConnected(error: StartFailed, options: Options, system: System): CommandFailed {
  // An error without a cause comes from the options.
  if (error.cause === undefined) return new CommandFailed(error.message);
  const isRefused = codeOf(error) === "AUTHORIZATION";
  const remedy = (isRefused ? certificateRemedy(options, system) : undefined) ?? REMEDIES.get(codeOf(error));
  if (remedy !== undefined) return new CommandFailed(`${error.message}: ${remedy}`, false, NO_REPLY);
  const place = placeBeside(options, system);
  const advice = /insufficient memory/.test(error.message)
    ? "a few connections are reserved for the server's own machine, at a loopback address"
    : /maximum .*connections exceeded/.test(error.message)
    ? "raise max_connections and reload, or close clients"
    : "say where with -nats_server";
  return new CommandFailed(`${error.message} at ${place}; ${advice}`, false, NO_REPLY);
}

export class AdminClient {
  readonly clusterId: string;
  readonly #bus: MessageBus;
  readonly #system: System;
  readonly #wait: Millis;
  readonly #nuid: Nuid;
  readonly #denials: PermissionErrors;
  readonly #without: readonly string[];
  /** See {@link addresseeOf}; `undefined` until a server has replied to a probe. */
  #addressee: string | undefined;

  /** Connects as the server with these options would. Rejects with CommandFailed. */
  static async open({ options, system, wait, waitsForNats, without }: AdminClientOptions): Promise<AdminClient> {
    const { clock } = system;
    const denials = new PermissionErrors();
    for (const end = clock.now() + (waitsForNats ? wait : 0);;) {
      try {
        const bus = await connectBeside(options, "operator", { ...system, log: denials.log });
        return new AdminClient(options.streaming.clusterId, bus, { system, wait, denials, without });
      } catch (error) {
        if (!(error instanceof StartFailed)) throw error;
        const isLasting = error.cause === undefined || REMEDIES.has(codeOf(error));
        if (isLasting || clock.now() >= end) throw notConnected(error, options, system);
        await sleep(clock, PAUSE);
      }
    }
  }

  private constructor(
    clusterId: string,
    bus: MessageBus,
    { system, wait, denials, without }: Omit<AdminClientOptions, "options" | "waitsForNats"> & {
      readonly denials: PermissionErrors;
    },
  ) {
    this.clusterId = clusterId;
    this.#bus = bus;
    this.#system = system;
    this.#wait = wait;
    this.#nuid = new Nuid(system.random);
    this.#denials = denials;
    this.#without = without;
  }

  /** The connection, for commands that also use other APIs. */
  get bus(): MessageBus {
    return this.#bus;
  }

  get denials(): PermissionErrors {
    return this.#denials;
  }

  /** Returns an id that no other client uses. */
  newId(): string {
    return this.#nuid.next();
  }

  close(): Promise<void> {
    return this.#bus.close();
  }

  /** Returns the reply of the one responsible server. Rejects with CommandFailed, also if the server refuses. */
  async ask<T extends object>(command: AdminCommand, request: object, bytes?: Uint8Array): Promise<AdminReply<T>> {
    return accepted((await this.#ask<T>(command, { request, bytes }, { wanted: "one" })).responses);
  }

  /** Like {@link ask}, but retries quickly: the server may step down and leave the reply to its successor. */
  async askSuccessor<T extends object>(command: AdminCommand, request: object): Promise<AdminReply<T>> {
    return accepted((await this.#ask<T>(command, { request }, { wanted: "one" }, PAUSE)).responses);
  }

  /** Returns how many payload bytes fit into a request after its JSON object. */
  maxPayloadFor(request: object): number {
    return this.#bus.maxPayload - payloadOf({ ...request, addressee: this.#addressee || undefined }).length - 1;
  }

  /**
   * Returns the replies of all servers involved; with partitioning there are several. `channels` restricts them by
   * names and patterns. Rejects with CommandFailed if a server is missing.
   */
  async askAll<T extends object>(
    command: AdminCommand,
    request: object,
    channels?: readonly string[],
  ): Promise<readonly AdminReply<T>[]> {
    return complete(await this.#askSeveral<T>(command, request, { wanted: "all", channels }));
  }

  /** Like {@link askAll}, but leaves out the servers of a release that does not have the command. */
  async askAllThatKnow<T extends object>(
    command: AdminCommand,
    request: object,
    channels: readonly string[],
  ): Promise<readonly AdminReply<T>[]> {
    const scope = { wanted: "all", channels, without: this.#without } as const;
    const { responses, missing } = await this.#ask<T>(command, { request }, scope);
    return complete({ responses: responses.filter(({ error }) => !error?.startsWith(UNKNOWN_COMMAND)), missing });
  }

  /** Like {@link askAll}, but accepts a partial result. */
  async askPresent<T extends object>(command: AdminCommand, request: object): Promise<Present<T>> {
    const { responses, missing } = await this.#askSeveral<T>(command, request, { wanted: "those there" });
    return { responses: responses.filter(({ error }) => error === undefined), missing };
  }

  async #askSeveral<T extends object>(
    command: AdminCommand,
    request: object,
    scope: ResponderScope,
  ): Promise<Present<T>> {
    const present = await this.#ask<T>(command, { request }, { ...scope, without: this.#without });
    accepted(present.responses);
    return present;
  }

  async #ask<T extends object>(
    command: AdminCommand,
    body: Body,
    scope: ResponderScope,
    timeout?: Millis,
  ): Promise<Present<T>> {
    const list = PAGED_LISTS.get(command);
    if (list === undefined) return await this.#askOnce(command, body, scope, timeout);
    const askPage = (page: object) => this.#askOnce(command, { request: { ...body.request, ...page } }, scope, timeout);
    return await allPages(list, askPage) as Present<T>;
  }

  async #askOnce<T extends object>(
    command: AdminCommand,
    { request, bytes }: Body,
    scope: ResponderScope,
    timeout?: Millis,
  ): Promise<Present<T>> {
    const subject = adminSubject(this.clusterId, command);
    const payload = () => payloadOf({ ...request, addressee: this.#addressee || undefined }, bytes);
    const probe = async (wait: Millis) => {
      const question = encoder.encode(PROBE + (this.#bus.serverId ?? ""));
      const { responses } = await this.#gather(subject, question, { wanted: "clusters" }, { wait });
      if (responses.length > 0) this.#addressee = addresseeOf(this.clusterId, responses);
      return payload();
    };
    if (this.#addressee === undefined) await probe(this.#wait);
    // Another server may have become the leader.
    const retries = { wait: this.#wait, timeout, renew: this.#addressee === "" ? undefined : probe };
    const { responses, missing } = this.#addressee === undefined
      ? { responses: [], missing: [] }
      : await this.#gather(subject, payload(), scope, retries);
    if (responses.length > 0) return { responses: responses as AdminReply<T>[], missing };
    if (this.#denials.denial !== undefined) throw this.#denials.denial;
    throw new CommandFailed(this.#silence, false, NO_REPLY);
  }

  async #gather(
    subject: string,
    request: Uint8Array,
    scope: ResponderScope,
    { wait, ...retries }: { readonly wait: Millis } & Pick<ScatterGatherOptions, "timeout" | "renew">,
  ): Promise<Responders> {
    const { clock } = this.#system;
    const responders = new Responders(scope, clock.now());
    const parts = { bus: this.#bus, clock, inbox: `_INBOX.${this.#nuid.next()}`, denials: this.#denials, ...retries };
    await new ScatterGather(parts, responders).run(subject, request, wait);
    return responders;
  }

  get #silence(): string {
    if (!this.#bus.connected) return "the connection to NATS is lost";
    return `no server replies for cluster ${JSON.stringify(this.clusterId)}: it has no leader, it has another ` +
      "name (-cid), this user is not in its streaming or system account, its servers are Go servers or of an older " +
      "release, or admin commands are disabled (-administration=false)";
  }
}

/** Returns the replies. Throws CommandFailed if one is a refusal or a server is missing. */
function complete<T extends object>({ responses, missing }: Present<T>): readonly AdminReply<T>[] {
  for (const { server, error } of responses) {
    if (error !== undefined) throw new CommandFailed(`server ${server}: ${asTyped(error)}`);
  }
  if (missing.length === 0) return responses;
  const ids = missing.map(({ server }) => server).join(",");
  const text = `${missing.map(absenceOf).join("; ")}. Start what is stopped, or leave it out with --without ${ids}`;
  throw new CommandFailed(text, false, NO_REPLY);
}

/** Returns the first reply that is not a refusal. Throws CommandFailed if all are. */
function accepted<T extends object>(responses: readonly AdminReply<T>[]): AdminReply<T> {
  const found = responses.find(({ error, gone }) => error === undefined && gone !== true) ??
    responses.find(({ error }) => error === undefined);
  if (found === undefined) throw new CommandFailed(asTyped(responses[0]!.error!));
  return found;
}

/** Rewrites a remedy from the request's syntax to the command line's. */
function asTyped(refusal: string): string {
  return refusal.replace(/(?:order it with|append) " ?force"/, "add --force");
}

/** `bytes` follow the JSON object after a newline. */
function payloadOf(request: object, bytes?: Uint8Array): Uint8Array {
  const head = encoder.encode(JSON.stringify(request));
  if (bytes === undefined) return head;
  const payload = new Uint8Array(head.length + 1 + bytes.length);
  payload.set(head);
  payload[head.length] = LINE_END;
  payload.set(bytes, head.length + 1);
  return payload;
}

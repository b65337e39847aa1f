/**
 * Sign-in for the status page, and the relay between a browser and its user's NATS connection. NATS checks the password
 * and the permissions.
 */
import type { Options } from "../config/mod.ts";
import { JSON_LENGTH_MAX } from "../protocol/json/client_json.ts";
import { connectAsUser, type System, type UserLogin } from "../compose/mod.ts";
import { sleep } from "../ports/clock.ts";
import { ADMIN_COMMANDS, type AdminCommand } from "../protocol/administration.ts";
import { MsgWithHeaders } from "../protocol/messages/client_messages.ts";
import { messagesIn } from "../protocol/messages/copied_messages.ts";
import { StartFailed } from "../protocol/errors.ts";
import { Nuid } from "../protocol/nuid.ts";
import { shownJson } from "../protocol/json/message_json.ts";
import type { Millis } from "../protocol/units.ts";
import { base64Of } from "../protocol/bytes/bytes.ts";
import type { HttpRequest, HttpResponse } from "../system/network/http.ts";
import { UserRefused } from "../protocol/user_messages.ts";
import { type Asked, messageIn, objectIn, receivedJson, stringsIn } from "./page_requests.ts";
import { PageWatches } from "./page_watches.ts";
import { type PageSession, PageSessions, SESSION_SECONDS } from "./page_sessions.ts";
import { UserCommands } from "./user_commands.ts";

/** The size of a request without a session. */
const BODY_MAX = 16 * 1024;
/** The concurrent requests of one user. A browser sends six over HTTP/1.1. */
const REQUESTS_MAX = 12;
const STATUS_OF = { denied: 403, invalid: 400, closed: 401, limit: 429 } as const;
/** These requests change nothing, and are not logged. */
const READS = /^\$JS\.API\.(STREAM\.(INFO|MSG\.GET)|CONSUMER\.INFO)\.|^\$SYS\.REQ\.SERVER\.PING\.CONNZ$/;
/** The maximum number of concurrent password checks. Each failed one is delayed. */
const CHECKS_MAX = 4;
const AFTER_WRONG: Millis = 1_000;
const GUARD_MEMORY: Millis = 600_000;
/** The admin commands that the page uses. Other tools may use more. */
const OFFERED: ReadonlySet<AdminCommand> = new Set<AdminCommand>([
  ...["channel.info", "channel.messages", "channel.purge", "channel.requeue", "sub.reset", "client.evict"] as const,
  ...["session.info", "session.rm", "retained.ls", "retained.message", "retained.rm"] as const,
]);
const LOOKS: ReadonlySet<AdminCommand> = new Set<AdminCommand>([
  "channel.info",
  "channel.messages",
  "session.info",
  "retained.ls",
  "retained.message",
]);

interface LoginDependencies {
  readonly options: Options;
  readonly system: System;
  /** Whether the page is served over TLS. */
  readonly isSecure: boolean;
  /** Returns the embedded NATS server's actual port. */
  readonly port: () => Promise<number>;
  /** Returns the account of a connection to the embedded NATS server. */
  readonly accountOf: (cid: number) => Promise<string | undefined>;
}

export class PageLogin {
  readonly #deps: LoginDependencies;
  readonly #sessions: PageSessions;
  readonly #watches: PageWatches;
  /** The requests in progress, by user. */
  readonly #requests = new Map<string, number>();
  #nats: Options["nats"];
  #checks = 0;
  /** Until this time NATS is known to refuse wrong passwords. A server without users would admit anybody. */
  #guardedUntil: Millis = 0;

  constructor(deps: LoginDependencies) {
    this.#deps = deps;
    this.#nats = deps.options.nats;
    this.#watches = new PageWatches(deps.system.clock);
    this.#sessions = new PageSessions(deps.system.clock, deps.system.random);
  }

  reload(nats: Options["nats"]): void {
    this.#nats = nats;
    this.#guardedUntil = 0;
  }

  close(): void {
    this.#watches.close();
    this.#sessions.close();
  }

  /** Handles the sign-in endpoints. Returns `undefined` for any other path. */
  handle(request: HttpRequest): Promise<HttpResponse> | undefined {
    if (!/^\/streaming\/(login|logout|session|order|publish|watch)$/.test(request.path)) return undefined;
    return this.#respond(request);
  }

  async #respond(request: HttpRequest): Promise<HttpResponse> {
    const id = cookieOf(request);
    const session = this.#sessions.find(id);
    if (request.path === "/streaming/session") return json(200, await this.#identityOf(session));
    const refusal = refusalOf(request);
    if (refusal !== undefined) return refusal;
    if (request.path === "/streaming/logout") {
      this.#sessions.end(id);
      return json(200, {}, this.#cookie(request, "", 0));
    }
    if (request.path === "/streaming/login") return await this.#login(request);
    if (session === undefined) return failure(401, "sign in first");
    try {
      if (this.#count(session.user, 1) > REQUESTS_MAX) return failure(429, "too many concurrent requests: try again");
      return await this.#relay(session, request);
    } catch (error) {
      if (!(error instanceof UserRefused)) throw error;
      const who = error.code === "denied" ? `user ${JSON.stringify(session.user)} may not do that: ` : "";
      return failure(STATUS_OF[error.code], who + error.message);
    } finally {
      this.#count(session.user, -1);
    }
  }

  #count(user: string, change: number): number {
    const count = (this.#requests.get(user) ?? 0) + change;
    if (count === 0) this.#requests.delete(user);
    else this.#requests.set(user, count);
    return count;
  }

  async #identityOf(session: PageSession | undefined): Promise<{ user: string; account: string | undefined }> {
    return {
      user: session?.user ?? "",
      account: session && await this.#deps.accountOf(session.commands.connection.id),
    };
  }

  async #relay(session: PageSession, { path, text }: HttpRequest): Promise<HttpResponse> {
    const asked = objectIn(await text?.(JSON_LENGTH_MAX));
    if (asked === undefined) return failure(400, "the request is not a JSON object, or exceeds 1 MiB");
    if (path === "/streaming/order") return await this.#command(session, asked);
    if (this.#needsCertificate) return failure(403, "NATS requires a client certificate: use a NATS client for this");
    if (path === "/streaming/publish") return await this.#publish(session, asked);
    const { connection } = session.commands;
    if (asked.id === undefined) {
      const subjects = stringsIn(asked.subjects, "subjects", 2);
      const id = await this.#watches.begin(connection, subjects, asked.mqtt === true);
      this.#record(session, `watches ${JSON.stringify(subjects)}`);
      return json(200, { id });
    }
    if (asked.stop !== true) return json(200, this.#watches.take(connection, asked.id));
    this.#watches.end(connection, asked.id);
    return json(200, {});
  }

  /** The relay presents the server's certificate, which must not stand in for that of a user. */
  get #needsCertificate(): boolean {
    const { natsServer, tls } = this.#deps.options.streaming;
    if (natsServer !== "") return tls.clientCert !== "";
    return this.#nats.tls?.verify === true || this.#nats.tls?.verifyAndMap === true;
  }

  async #publish(session: PageSession, asked: Asked): Promise<HttpResponse> {
    const { commands } = session;
    const message = messageIn(asked);
    // The page lists all accounts, and a stream's name means another stream in each.
    if (asked.account !== undefined && asked.account !== await this.#deps.accountOf(commands.connection.id)) {
      return failure(409, `user ${JSON.stringify(session.user)} is not in account ${JSON.stringify(asked.account)}`);
    }
    const subject = JSON.stringify(message.subject);
    const replies =
      await (message.replies === 0 ? commands.connection.publish(message) : commands.request(message, message.replies));
    if (!READS.test(message.subject)) this.#record(session, `published to ${subject}`);
    if (!replies) return json(200, { replies: [] });
    if (replies[0]?.noResponders) return failure(503, `no responders: nobody listens on ${subject}`);
    if (replies.length === 0) {
      const reason = READS.test(message.subject)
        ? "the user may not read the subject of that message, or there is no leader"
        : "the request may still have taken effect";
      return failure(504, `no reply on ${subject}: ${reason}`);
    }
    return json(200, { replies: replies.map(receivedJson) });
  }

  #record({ user }: PageSession, action: string): void {
    this.#deps.system.log.notice(`Status page: user ${JSON.stringify(user)} ${action}`);
  }

  async #login(request: HttpRequest): Promise<HttpResponse> {
    const { user, password } = objectIn(await request.text?.(BODY_MAX)) ?? {};
    if (typeof user !== "string" || typeof password !== "string") return failure(400, "user or password is missing");
    if (this.#checks >= CHECKS_MAX) return failure(429, "too many concurrent sign-ins: try again");
    this.#checks++;
    try {
      if (!await this.#isGuarded(user)) return failure(403, "NATS asks nobody for a password: it has no users");
      const commands = await this.#connect({ user, password });
      if (commands === undefined) {
        await sleep(this.#deps.system.clock, AFTER_WRONG);
        return failure(401, "user or password is wrong");
      }
      this.#deps.system.log.notice(`Status page: user ${JSON.stringify(user)} has signed in`);
      return json(200, { user }, this.#cookie(request, this.#sessions.begin({ user, commands }), SESSION_SECONDS));
    } catch (error) {
      if (!(error instanceof StartFailed)) throw error;
      return failure(503, error.message);
    } finally {
      this.#checks--;
    }
  }

  async #isGuarded(user: string): Promise<boolean> {
    const { clock, random } = this.#deps.system;
    const nats = this.#nats;
    // A probe with a wrong password is logged as an error, so it is made only if the configuration does not tell.
    // With `verify_and_map` the certificate selects the user, and NATS ignores the password.
    const hasPassword = nats.tls?.verifyAndMap !== true &&
      [nats, ...nats.users].some((each) => each.user === user && each.password !== "");
    if ((hasPassword && this.#deps.options.streaming.natsServer === "") || clock.now() < this.#guardedUntil) {
      return true;
    }
    const wrong = await this.#connect({ user, password: new Nuid(random).next() });
    if (wrong === undefined) this.#guardedUntil = clock.now() + GUARD_MEMORY;
    else await wrong.close();
    return wrong === undefined;
  }

  async #connect(login: UserLogin): Promise<UserCommands | undefined> {
    const { options: asked, system, port } = this.#deps;
    const isPicked = asked.streaming.natsServer === "" && asked.nats.port < 0;
    const options = isPicked ? { ...asked, nats: { ...asked.nats, port: await port() } } : asked;
    const connection = await connectAsUser(options, login, system);
    return connection && new UserCommands(connection, options.streaming.clusterId, system);
  }

  async #command(session: PageSession, { order: command, request }: Asked): Promise<HttpResponse> {
    const name = ADMIN_COMMANDS.find((each) => each === command);
    const isOffered = name !== undefined && OFFERED.has(name) && typeof request === "object" && request !== null;
    if (!isOffered) return failure(400, "unknown admin command");
    const response = await session.commands.ask(name, request);
    if (response === undefined) {
      return failure(
        503,
        "no reply: there is no leader, admin commands are disabled, or the user may not read one of these subjects",
      );
    }
    const { what, bytes } = response;
    if (what.error !== undefined) return failure(409, what.error);
    if (!LOOKS.has(name)) this.#record(session, `ran ${name} ${JSON.stringify(request)}`);
    if (name === "retained.message") return json(200, { ...what, data: base64Of(bytes) });
    if (name !== "channel.messages") return json(200, what);
    return json(200, {
      ...what,
      messages: [...messagesIn(bytes)].map((each) => shownJson(MsgWithHeaders.decode(each))),
    });
  }

  #cookie(request: HttpRequest, id: string, seconds: number): Readonly<Record<string, string>> {
    const secure = this.#deps.isSecure ? "; Secure" : "";
    return {
      "Set-Cookie": `${cookieName(request)}=${id}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`,
    };
  }
}

/** Refuses cross-site requests, and requests without an origin. */
function refusalOf({ method, header, address = "" }: HttpRequest): HttpResponse | undefined {
  if (method !== "POST") return failure(405, "only POST is allowed");
  const origin = header?.("Origin") ?? "";
  const site = header?.("Sec-Fetch-Site") ?? null;
  // Browsers send Sec-Fetch-Site except over plain HTTP to a remote host. Behind a proxy the Host header may differ.
  const isSame = site === null
    ? URL.canParse(origin) && URL.canParse(address) && new URL(origin).host === new URL(address).host
    : site === "same-origin";
  if (!isSame) return failure(403, "the request does not come from the status page");
  const isJson = header?.("Content-Type")?.startsWith("application/json") === true;
  return isJson ? undefined : failure(415, "only JSON is accepted");
}

/** A browser shares cookies among the ports of a host, where several nodes may run. */
function cookieName({ address = "" }: HttpRequest): string {
  return `nss_session${/:\d+$/.exec(address)?.[0].replace(":", "_") ?? ""}`;
}

function cookieOf(request: HttpRequest): string {
  const cookies = (request.header?.("Cookie") ?? "").split(";").map((each) => each.trim().split("="));
  return cookies.find(([name]) => name === cookieName(request))?.[1] ?? "";
}

function failure(status: number, error: string): HttpResponse {
  return json(status, { error });
}

function json(status: number, what: object, headers: Readonly<Record<string, string>> = {}): HttpResponse {
  const own = { "Content-Type": "application/json", "Cache-Control": "no-store", "X-Content-Type-Options": "nosniff" };
  return { status, headers: { ...own, ...headers }, body: JSON.stringify(what) };
}

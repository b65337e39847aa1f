/** Replies to requests in the system account, and publishes events there. */
import type { Traffic } from "../totals.ts";
import type { LeafView } from "../leaves/mod.ts";
import { replierOf, type Reply } from "./replies.ts";
import type { ByteText } from "../../../protocol/bytes/byte_text.ts";
import type { Cancel } from "../../../ports/clock.ts";
import type { EventBus, Inbound } from "../../../ports/message_bus.ts";
import { parseGoJson } from "../../../protocol/json/go_json.ts";
import type { Page } from "../../../protocol/json/json_page.ts";
import type { MetaHandler } from "../../../protocol/meta_requests.ts";
import { REFUSED_PAGES, unsupported } from "../../../protocol/refused_requests.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import { type Awaitable, isLater, type Millis } from "../../../protocol/units.ts";
import { latin1Bytes, utf8 } from "../../wire/frames.ts";
import type { Client } from "../clients/mod.ts";
import { type Account, GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import { type ShownServer, timeText, trafficOf } from "../pages/mod.ts";
import { AccountConnections } from "./account_connections.ts";
import type { RemoteLatency } from "../imports/mod.ts";
import type { InProcessBus } from "../bus/in_process_bus.ts";
import type { Message } from "../messages/message.ts";
import { closeReasonOf } from "../security/mod.ts";
import { textMessage } from "../messages/text_message.ts";
import { clientView, leafView, serverView } from "./event_texts.ts";
import { serveJetStreamRequests } from "./jetstream_requests.ts";
import { inOneLine, longReply } from "./long_reply.ts";
import { ACCOUNT_PAGES, PAGES, parametersOf, PARTS } from "./page_requests.ts";
import { type ControlledServer, SERVER_COMMANDS } from "./server_commands.ts";
import { statistics } from "./statistics.ts";

/** The interval of the unsolicited STATSZ messages. */
const STATISTICS_INTERVAL: Millis = 30_000;
const TYPE_PREFIX = "io.nats.server.advisory.v1.";

export interface SystemHost extends ShownServer, Pick<ControlledServer, "reloadConfiguration"> {
  /** Returns a monitoring page by its path below the base path. */
  readonly pages: (path: string, query: URLSearchParams) => Awaitable<Page | undefined>;
  uniqueId(): string;
  readonly measures: RemoteLatency;
  readonly metaRequest?: MetaHandler | undefined;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class SystemAccount {
  readonly #server: SystemHost;
  readonly #bus: InProcessBus;
  #sequence = 0;
  #servesJetStream = false;
  #next: Cancel | undefined;
  readonly #connections: AccountConnections;

  /** `bus` belongs to the system account. */
  constructor(server: SystemHost, bus: InProcessBus) {
    this.#server = server;
    this.#bus = bus;
    this.#serveRequests();
    const { clock, accounts, serverId } = server;
    const inbox = `$SYS._INBOX.${serverId}.CONNS`;
    const connections = this.#connections = new AccountConnections({
      ...{ clock, serverId, accounts },
      tell: (account) => this.#publishConnections(account),
      ask: ({ name }) => this.#ask(`$SYS.REQ.ACCOUNT.${name}.CONNS`, inbox, { acc: name }),
    });
    const heard = (text: string) => {
      connections.heard(optionsIn(text) ?? new Fields({}));
      return [];
    };
    this.serve("$SYS.SERVER.ACCOUNT.*.CONNS", heard);
    this.serve(inbox, heard);
    this.serve("$SYS.SERVER.*.SHUTDOWN", (_, subject) => {
      connections.left(subject.split(".")[2]!);
      return [];
    });
    this.respond("$SYS.REQ.ACCOUNT.*.CONNS", (_, subject) => {
      const account = accounts.get(subject.split(".")[3]!);
      return account === undefined || account.connections === 0
        ? undefined
        : JSON.stringify(this.#connectionEvent(account));
    });
    this.serve(server.measures.subject, (text) => {
      server.measures.heard(text);
      return [];
    });
    this.#tellStatistics();
  }

  /** Serves JetStream's requests once the server has JetStream, which a reload can enable. */
  followJetStream(): void {
    if (this.#servesJetStream || this.#server.options.jetstream !== true) return;
    this.#servesJetStream = true;
    serveJetStreamRequests(this, this.#server);
  }

  /** Subscribes to the requests for pages and statistics, and to the commands. */
  #serveRequests(): void {
    const server = this.#server;
    const { serverId } = server;
    this.respond("$SYS.REQ.SERVER.PING", () => this.#statistics());
    for (const whom of ["PING", serverId]) {
      this.respond(`$SYS.REQ.SERVER.${whom}.STATSZ`, () => this.#statistics());
      this.respond(`$SYS.REQ.SERVER.${whom}.IDZ`, () => {
        return JSON.stringify({ name: server.serverName, host: server.address.host, id: serverId });
      });
      for (const [name, path] of PAGES) {
        this.respond(`$SYS.REQ.SERVER.${whom}.${name}`, (options) => this.#page(path, options));
      }
      for (const [name, remedy] of REFUSED_PAGES) {
        this.respond(`$SYS.REQ.SERVER.${whom}.${name}`, () => this.#refused(unsupported(name, remedy), 501));
      }
    }
    this.respond("$SYS.DEBUG.SUBSCRIBERS", (_, subject) => this.#refused(unsupported(subject, "read SUBSZ"), 501));
    this.followJetStream();
    for (const [name, command] of SERVER_COMMANDS) {
      this.respond(`$SYS.REQ.SERVER.${serverId}.${name}`, async (request) => {
        const error = await command(server, request);
        return error === undefined
          ? JSON.stringify({ server: serverView(server, ++this.#sequence) })
          : this.#refused(error);
      });
    }
    for (const [name, path] of ACCOUNT_PAGES) {
      this.respond(`$SYS.REQ.ACCOUNT.*.${name}`, (options, subject) => {
        const account = subject.split(".")[3]!;
        if (account === "PING") return this.#page(path, options);
        if (server.accounts.has(account)) return this.#page(path, options, account, PARTS.get(name));
        return this.#refused(`Account ${account} does not exist`);
      });
    }
  }

  get events(): EventBus {
    return this.#bus;
  }

  say(subject: ByteText, text: ByteText): void {
    this.#bus.publish(latin1Bytes(subject), latin1Bytes(text));
  }

  /** Called when a connection joins or leaves an account. */
  connectionsChanged(account: Account): void {
    // The global account has no limits, so its connections are not counted across the cluster.
    if (account.name !== GLOBAL_ACCOUNT) this.#connections.changed(account);
  }

  /**
   * Replies to JSON requests with what `make` returns, or not at all for `undefined`. A request whose filters exclude
   * this server is ignored.
   */
  respond(subject: string, make: (options: Fields, subject: string) => Awaitable<Reply | undefined>): void {
    this.serve(subject, (text, asked) => {
      const options = optionsIn(text);
      if (options === undefined) {
        return this.enveloped(JSON.stringify({ code: 400, description: "invalid JSON" }), "error");
      }
      const response = this.#isMeant(options) ? make(options, asked) : undefined;
      return isLater(response) ? response.then((text) => text ?? []) : response ?? [];
    });
  }

  /** Subscribes to a subject, and sends what `respond` returns, one message or several, as the reply. */
  serve(subject: string, respond: (text: string, subject: string) => Awaitable<Reply | readonly Reply[]>): void {
    this.#bus.subscribe(subject, (message) => {
      const { buffer, subjectStart, subjectEnd } = message;
      const send = replierOf(this.#bus, message);
      const responses = respond(payloadOf(message), decoder.decode(buffer.subarray(subjectStart, subjectEnd)));
      if (isLater(responses)) void responses.then(send);
      else send(responses);
    });
  }

  /**
   * Sends a request to all servers, including this one. Passes each reply to `heard` until that returns `true` or
   * `wait` is over.
   */
  askAll(subject: string, text: string, wait: Millis, heard: (text: string) => boolean): Promise<void> {
    const { clock, routes } = this.#server;
    const inbox = `_INBOX.${this.#server.uniqueId()}`;
    return new Promise((resolve) => {
      let silent = routes.list().length + 1;
      const end = () => {
        cancel();
        listening.unsubscribe();
        resolve();
      };
      const cancel = clock.wakeAt(clock.now() + wait, end);
      const listening = this.#bus.subscribe(inbox, (message) => {
        const response = payloadOf(message);
        if (response === "") silent--;
        if (heard(response) || silent === 0) end();
      });
      this.#bus.publishRequest(encoder.encode(subject), encoder.encode(inbox), encoder.encode(text));
    });
  }

  connected(client: Client): void {
    this.#tellOf(client, "CONNECT", "client_connect", () => ({ client: clientView(client) }));
  }

  disconnected(client: Client): void {
    if (client.connected) {
      this.#tellOf(client, "DISCONNECT", "client_disconnect", () => ending(client, client.closeReason));
    }
  }

  leafConnected(leaf: LeafView): void {
    const subject = `$SYS.ACCOUNT.${leaf.accountName}.CONNECT`;
    this.#tell(subject, "client_connect", () => ({ client: leafView(leaf, true, this.#server) }));
  }

  leafDisconnected(leaf: LeafView, reason: string): void {
    const facts = () => ({ client: leafView(leaf, true, this.#server), ...trafficView(leaf), reason });
    this.#tell(`$SYS.ACCOUNT.${leaf.accountName}.DISCONNECT`, "client_disconnect", facts);
  }

  /** Publishes an authentication error. */
  refused(client: Client): void {
    const subject = `$SYS.SERVER.${this.#server.serverId}.CLIENT.AUTH.ERR`;
    this.#tell(subject, "client_disconnect", () => ending(client, closeReasonOf(client.refusalReason)));
  }

  /** Returns the event for the service's account. The system account hears of clients through {@link refused}. */
  refusedByCallout(client: { readonly kind: string }, reason: string): Message {
    const none = { msgs: 0, bytes: 0 };
    const facts = { client, sent: none, received: none };
    if (client.kind === "Leafnode") {
      const subject = `$SYS.SERVER.${this.#server.serverId}.CLIENT.AUTH.ERR`;
      this.#tell(subject, "client_disconnect", () => ({ ...facts, reason: closeReasonOf(reason) }));
    }
    const event = this.#event("client_disconnect", { ...facts, reason });
    return textMessage(utf8("$SYS.ACCOUNT.CLIENT.AUTH.ERR"), utf8(JSON.stringify(event)));
  }

  /** Announces lame duck mode or the shutdown. */
  leaving(how: "LAMEDUCK" | "SHUTDOWN"): void {
    this.#next?.();
    this.#connections.close();
    const subject = `$SYS.SERVER.${this.#server.serverId}.${how}`;
    this.#bus.publish(
      encoder.encode(subject),
      encoder.encode(JSON.stringify(serverView(this.#server, ++this.#sequence))),
    );
  }

  #tellStatistics(): void {
    const { clock, serverId } = this.#server;
    const subject = encoder.encode(`$SYS.SERVER.${serverId}.STATSZ`);
    if (this.#bus.isHeard(subject)) {
      void Promise.resolve(this.#statistics()).then((text) => this.#bus.publish(subject, encoder.encode(text)));
    }
    this.#connections.repeat();
    this.#next = clock.wakeAt(clock.now() + STATISTICS_INTERVAL, () => this.#tellStatistics());
  }

  /** Different releases of nats-server subscribe to different subjects. */
  #publishConnections(account: Account): void {
    for (const subject of [`$SYS.ACCOUNT.${account.name}.SERVER.CONNS`, `$SYS.SERVER.ACCOUNT.${account.name}.CONNS`]) {
      const to = encoder.encode(subject);
      if (this.#bus.isHeard(to)) this.#bus.publish(to, encoder.encode(JSON.stringify(this.#connectionEvent(account))));
    }
  }

  #connectionEvent(account: Account) {
    const { connections, leafNodes } = account;
    // The in-process buses do not count towards limits.
    const counts = { conns: connections - leafNodes, total_conns: connections };
    return this.#event("account_connections", { ...trafficOf(this.#server, account), ...counts });
  }

  #ask(subject: string, inbox: string, what: object): void {
    const text = JSON.stringify({ server: serverView(this.#server, ++this.#sequence), ...what });
    this.#bus.publishRequest(encoder.encode(subject), encoder.encode(inbox), encoder.encode(text));
  }

  #tellOf(client: Client, what: string, type: string, more: () => object): void {
    this.#tell(`$SYS.ACCOUNT.${client.account.name}.${what}`, type, more);
  }

  #tell(subject: string, type: string, more: () => object): void {
    const to = encoder.encode(subject);
    if (this.#bus.isHeard(to)) this.#bus.publish(to, encoder.encode(JSON.stringify(this.#event(type, more()))));
  }

  #event(type: string, more: object) {
    const { clock } = this.#server;
    return {
      ...{ type: TYPE_PREFIX + type, id: this.#server.uniqueId(), timestamp: timeText(clock.wall()) },
      server: serverView(this.#server, ++this.#sequence),
      ...more,
    };
  }

  /** With `part`, the reply is only that member of the page. */
  #page(path: string, options: Fields, account?: string, part?: string): Awaitable<Reply | undefined> {
    const page = this.#server.pages(path.split("?")[0]!, parametersOf(path, options, account));
    const respond = (page: Page | undefined): Awaitable<Reply | undefined> => {
      // With `leader_only`, tools take the first reply, so a follower must send none.
      if (page === undefined || (page.status === 400 && page.body.trim() === "not leader")) return undefined;
      if (path === "/healthz") return this.enveloped(healthOf(page), "data");
      if (page.status !== 200) return this.#refused(page.body, page.status);
      if (page.parts !== undefined) {
        return longReply(this.enveloped("", "data").slice(0, -1), page.parts, part, this.#server.clock);
      }
      if (part === undefined) return this.enveloped(inOneLine(page.body), "data");
      const wanted = [JSON.parse(page.body)[part]].flat()[0];
      return wanted === undefined
        ? this.#refused("jetstream not enabled")
        : this.enveloped(JSON.stringify(wanted), "data");
    };
    return isLater(page) ? page.then(respond) : respond(page);
  }

  #refused(description: string, code = 500): string {
    return this.enveloped(JSON.stringify({ code, description }), "error");
  }

  /** Wraps JSON in the envelope of system replies. */
  enveloped(json: string, name: "data" | "error"): string {
    return `{"server":${JSON.stringify(serverView(this.#server, ++this.#sequence))},"${name}":${json}}`;
  }

  #isMeant(options: Fields): boolean {
    const { serverName, address, cluster, options: { serverTags = [], jetstreamDomain = "" } } = this.#server;
    const tags = serverTags.map((tag) => tag.toLowerCase());
    const fits = (own: string, filter: string) =>
      options.isSet("exact_match") ? ["", own].includes(options.text(filter)) : own.includes(options.text(filter));
    return fits(serverName, "server_name") && fits(address.host, "host") && fits(cluster.name ?? "", "cluster") &&
      options.texts("tags").every((tag) => tags.includes(tag.toLowerCase())) &&
      [jetstreamDomain, ""].includes(options.text("domain"));
  }

  #statistics(): Awaitable<string> {
    const server = this.#server;
    const jsz = server.options.jetstream === true ? server.pages("/jsz", new URLSearchParams()) : undefined;
    const text = (page: Page | undefined) =>
      JSON.stringify({ server: serverView(server, ++this.#sequence), statsz: statistics(server, page) });
    return isLater(jsz) ? jsz.then(text) : text(jsz);
  }
}

/** A NATS reply has no HTTP status, so the body carries it. */
function healthOf({ body, status }: Page): string {
  return JSON.stringify({ ...JSON.parse(body), status_code: status });
}

function ending(client: Client, reason: string) {
  return { client: clientView(client), ...trafficView(client), reason };
}

function trafficView({ inMessages, inBytes, outMessages, outBytes }: Traffic) {
  return { sent: { msgs: inMessages, bytes: inBytes }, received: { msgs: outMessages, bytes: outBytes } };
}

function payloadOf({ buffer, payloadStart, payloadEnd }: Inbound): string {
  return decoder.decode(buffer.subarray(payloadStart, payloadEnd));
}

/** Returns `undefined` for invalid JSON. */
function optionsIn(text: string): Fields | undefined {
  try {
    return new Fields(text === "" ? {} : parseGoJson(text));
  } catch {
    return undefined;
  }
}

/**
 * Executes a client's commands. Each takes full effect, including the queueing of messages to routes, before the next
 * is read. A client's `flush` relies on this when it waits for a PONG.
 */
import { type ByteText, byteText, NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { parseClientJson } from "../../../protocol/json/client_json.ts";
import type { Connection } from "../../../ports/network.ts";
import { REPLY } from "../../../protocol/provenance.ts";
import { latin1Bytes, NO_RESPONDERS, OK, quoted, readable, textOf, utf8 } from "../../wire/frames.ts";
import { Failure, type FrameParser, token } from "../../wire/parser.ts";
import { Verb } from "../../wire/verbs.ts";
import { type Interested, RecentSubject, type TracedPublish } from "../delivery/mod.ts";
import { withoutRequestInfo } from "../imports/mod.ts";
import { Message } from "../messages/message.ts";
import { mapped } from "../messages/readdressed.ts";
import { type Admission, checkDestinations, refusalReply } from "../security/mod.ts";
import {
  JETSTREAM_API,
  NatsSubscription,
  NO_MEMORY_TO_SUBSCRIBE,
  sidKey,
  USER_INFO,
  validLiteral,
  validSubject,
} from "../subjects/mod.ts";
import { textMessage } from "../messages/text_message.ts";
import { mayBeTraced } from "../trace_loader.ts";
import { Client, type ClientHost } from "./client.ts";
import { noRespondersSize, writeNoResponders } from "./client_output.ts";
import { traceCommand } from "./client_trace.ts";
import { readConnect } from "./connect_request.ts";
import { oversizedMessage } from "./oversized_message.ts";

/** Clients may not use reply subjects with these prefixes. */
const RESERVED_REPLIES = ["_R_.", "$JS.ACK.", "_GR_."];

const NO_JETSTREAM = utf8(JSON.stringify({
  error: { code: 503, err_code: 10039, description: "JetStream not enabled for account" },
}));

/** What a reserved connection may subscribe to beyond the budget: enough for the inboxes of a command. */
const RESERVED_SUBSCRIPTIONS = 16, RESERVED_SUBJECT_LENGTH = 128;

const nothing = new Uint8Array(0);

export class ClientSession extends Client {
  /** Whether the connection was admitted beyond the memory budget, as an operator's way in. */
  isReserved = false;
  readonly #message = new Message();
  /** The last read with a message that nobody claimed. */
  #unclaimedRead = -1;
  readonly #recent = new RecentSubject();

  constructor(id: number, connection: Connection, server: ClientHost, nonce: string) {
    super(id, connection, server, nonce);
    this.#message.origin = this;
    this.parser.headers = false;
  }

  override applyLimits(): void {
    super.applyLimits();
    this.parser.limits = this.limits;
  }

  override frame(parser: FrameParser): boolean {
    if (this.closed) return false;
    if (this.traced) traceCommand(this, parser);
    switch (parser.verb) {
      case Verb.Publish:
      case Verb.HeaderPublish:
        this.#publish(parser);
        break;
      case Verb.Ping:
        this.pong();
        break;
      case Verb.Pong:
        this.pings.ponged();
        break;
      case Verb.Subscribe:
        this.#subscribe(parser);
        break;
      case Verb.Unsubscribe:
        this.#unsubscribe(parser);
        break;
      case Verb.Connect:
        this.#connect(parser);
        break;
      case Verb.Info:
        if (!isJson(parser)) this.closeForViolation("invalid JSON in INFO");
        break;
      case Verb.Error:
        this.closeForViolation(
          `Client Error ${readable(textOf(parser.buffer, parser.argumentsStart, parser.argumentsEnd))}`,
          "Parse Error",
        );
        break;
      case Verb.Ok:
        break;
      default:
        this.parseFailed(Failure.UnknownOperation);
    }
    return this.isReady;
  }

  protected override release(): void {
    super.release();
    this.#message.buffer = this.#message.payload = nothing;
  }

  #ok(): void {
    if (this.request.verbose) this.write(OK);
  }

  #connect(parser: FrameParser): void {
    const { request } = this;
    const json = parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd);
    const fault = readConnect(json, request);
    if (fault !== undefined) return this.closeForViolation(fault);
    this.introduced();
    parser.headers = this.headers;
    const login = this.logIn((admission) => this.#connected(admission));
    if (login !== undefined) this.waitFor(login);
  }

  #connected(admission: Admission | undefined): void {
    if (this.closed) return;
    const { request } = this;
    if (admission === undefined || request.account !== "" || request.newAccount) {
      return this.refuse();
    }
    this.enter(admission);
    if (this.closed) return;
    if (request.protocol !== 0 && request.protocol !== 1) {
      return this.fail("invalid client protocol", "Bad Client Protocol Version");
    }
    if (request.noResponders && !this.headers) {
      return this.fail("no responders requires headers support", "No Responders Requires Headers");
    }
    this.server.clientAdmitted(this);
    this.#ok();
  }

  #subscribe(parser: FrameParser): void {
    this.acted();
    const withQueue = parser.tokenCount === 3;
    const subject = token(parser, 0);
    const queue = withQueue ? token(parser, 1) : undefined;
    const sid = token(parser, withQueue ? 2 : 1);
    const using = queue === undefined ? "" : ` using queue ${quoted(queue)}`;
    if (queue === "_sys_" || this.permissions?.maySubscribe(subject, queue) === false) {
      const group = queue === undefined ? NO_BYTES : byteText`, Queue: ${quoted(queue)}`;
      this.#violated("Subscription", () => byteText`Subject ${quoted(subject)}${group}, SID ${sid}`);
      return this.sendError(`Permissions Violation for Subscription to ${quoted(subject)}${using}`);
    }
    const { maxSubscriptions } = this.limits;
    const { maxSubTokens } = this.server.limits;
    if (maxSubTokens > 0 && subject.split(".").length > maxSubTokens) {
      return this.sendError(`Permissions Violation for Subscription to ${quoted(subject)}, too many tokens`);
    }
    if (
      this.subscriptions.size >=
        Math.min(maxSubscriptions > 0 ? maxSubscriptions : Infinity, this.claimedSubscriptionLimit)
    ) {
      return this.sendError("maximum subscriptions exceeded");
    }
    // A second SUB with a live sid changes nothing.
    if (!this.subscriptions.has(sidKey(sid))) {
      if (!validSubject(subject)) return this.sendError("Invalid Subject");
      const isReserved = this.isReserved && this.subscriptions.size < RESERVED_SUBSCRIPTIONS &&
        subject.length <= RESERVED_SUBJECT_LENGTH;
      if (!isReserved && !this.account.tree.hasSpaceFor(subject, this.server.accountMemory)) {
        this.server.violations.error(() => `${this} - ${NO_MEMORY_TO_SUBSCRIBE}`);
        return this.sendError("maximum subscriptions exceeded");
      }
      const subscription = new NatsSubscription(this, subject, queue, sid);
      this.subscriptions.set(sidKey(sid), subscription);
      this.account.add(subscription);
    }
    this.#ok();
  }

  #unsubscribe(parser: FrameParser): void {
    this.acted();
    const subscription = this.subscriptions.get(sidKey(token(parser, 0)));
    if (subscription !== undefined) {
      const max = parser.tokenCount === 2 ? wholeNumber(token(parser, 1)) : 0;
      if (max > subscription.delivered) subscription.max = max;
      else this.endSubscription(subscription);
    }
    this.#ok();
  }

  #publish(parser: FrameParser): void {
    const { account } = this;
    const { map, domainPrefix } = account;
    let message = this.#read(parser);
    let trace: TracedPublish | undefined;
    if (message.headerSize > 0 && mayBeTraced(message, account)) {
      trace = this.server.tracing.tracer?.fromClient(this, message);
      if (trace === undefined) return this.#publishOnceTraceable(parser);
    }
    this.published(message.payloadEnd - message.payloadStart);
    if (this.request.pedantic && !publishable(message.subjectText)) this.sendError("Invalid Publish Subject");
    if (map !== undefined || domainPrefix !== "") message = mapped(message, account);
    if (!this.#allowed(message, trace)) return;
    if (message.headerSize > 0) message = withoutRequestInfo(message);
    const checked = this.permissions === undefined
      ? message
      : checkDestinations({ permissions: this.permissions, domainPrefix }, message);
    if (typeof checked === "string") return this.#refuseDestination(message, checked);
    message = checked;
    if (this.request.verbose) this.write(OK);
    const { buffer, subjectStart, subjectEnd } = message;
    const line = message === this.#message ? parser.line : 0;
    const interested = this.#recent.find(account, buffer, subjectStart, subjectEnd, line);
    message.claim = message.headerSize === 0 && this.#unclaimedRead !== this.reads ? "open" : "closed";
    const delivered = trace === undefined
      ? this.server.delivery.fromClient(account.name, interested, message)
      : trace.deliver(interested, message);
    if (!message.isClaimed) this.#unclaimedRead = this.reads;
    message.claim = "closed";
    if (!message.awaitsServer) return;
    if (subjectEnd - subjectStart === USER_INFO.length && message.subjectText === USER_INFO) {
      this.#tell(textMessage(message.replyText, utf8(this.server.userInfoOf(this))));
    } else if (!delivered) this.#unheard(message, interested);
  }

  #publishOnceTraceable(parser: FrameParser): void {
    this.waitFor(this.server.tracing.load(this, () => this.closed || this.#publish(parser)));
  }

  /** A trace reports the refusal of an oversized message too. */
  protected override parseFailed(failure: Failure): void {
    if (failure === Failure.MaxPayload && this.parser.headerSize > 0 && this.isAdmitted) {
      const { message, size } = oversizedMessage(this.parser);
      if (mayBeTraced(message, this.account)) {
        void this.server.tracing.load(this, (tracer) => {
          tracer.fromClient(this, message, size).refuse("maximum payload exceeded");
        });
      }
    }
    super.parseFailed(failure);
  }

  /** Publishes a message from the server in the client's account, on a subject that the client has chosen. */
  #tell(message: Message): void {
    message.provenance = REPLY;
    const { name, cache } = this.account;
    this.server.delivery.fromClient(name, cache.find(message.buffer, 0, message.subjectEnd), message);
  }

  /** Handles a request without responders. The server itself replies to some, without a subscription. */
  #unheard(message: Message, { locals, remotes }: Interested): void {
    const subject = message.subjectText;
    if (
      // An account that imports the API has interest in it, and must see "no responders" during an election.
      subject.startsWith(JETSTREAM_API) && locals.length + remotes.length === 0 &&
      this.server.lacksJetStream(this.account) && !this.#importsJetStream
    ) {
      this.#tell(textMessage(message.replyText, NO_JETSTREAM));
    } else if (this.request.noResponders) this.#noResponders(message);
  }

  /** An account that imports a part of the API uses JetStream, and its clients expect "no responders" for the rest. */
  get #importsJetStream(): boolean {
    return this.account.configured?.options.imports?.some(({ subject }) => subject.startsWith(JETSTREAM_API)) === true;
  }

  /** Fills this connection's reusable message from the current frame. */
  #read(parser: FrameParser): Message {
    const message = this.#message;
    const tokens = parser.tokens;
    const withHeader = parser.verb === Verb.HeaderPublish;
    const sizeToken = 2 * (parser.tokenCount - 1);
    const withReply = parser.tokenCount === (withHeader ? 4 : 3);
    message.provenance = undefined;
    message.buffer = parser.buffer;
    message.payload = parser.buffer;
    message.subjectStart = tokens[0]!;
    message.subjectEnd = tokens[1]!;
    message.replyStart = withReply ? tokens[2]! : 0;
    message.replyEnd = withReply ? tokens[3]! : 0;
    message.sizeStart = tokens[sizeToken]!;
    message.sizeEnd = tokens[sizeToken + 1]!;
    message.headerSize = parser.headerSize;
    message.headerSizeStart = withHeader ? tokens[sizeToken - 2]! : 0;
    message.headerSizeEnd = withHeader ? tokens[sizeToken - 1]! : 0;
    message.payloadStart = parser.payloadStart;
    message.payloadEnd = parser.payloadEnd;
    // An empty header block is forwarded as a plain message, so the publisher's bytes cannot be reused.
    const same = parser.canonical && (!withHeader || parser.headerSize > 0);
    message.tailStart = same ? tokens[2]! : -1;
    message.tailEnd = parser.payloadEnd + 2;
    return message;
  }

  /** Checks the publish permissions, and sends `-ERR` if they deny the message. */
  #allowed(message: Message, trace: TracedPublish | undefined): boolean {
    const { buffer, subjectStart, replyStart } = message;
    // The first two bytes are checked first, to avoid making a string of every subject.
    const reserved = buffer[subjectStart] === 95 && buffer[subjectStart + 1] === 71 &&
      message.subjectText.startsWith("_GR_.");
    if (reserved || this.permissions?.mayPublish(message, this.account.domainPrefix, this.server.memory) === false) {
      this.#violated("Publish", () => byteText`Subject ${quoted(message.subjectText)}`);
      return this.#refusePublish(`Permissions Violation for Publish to ${quoted(message.subjectText)}`, trace);
    }
    if (message.replyEnd > replyStart) {
      const first = buffer[replyStart];
      const second = buffer[replyStart + 1];
      const suspicious = first === 36 || (first === 95 && (second === 82 || second === 71));
      if (suspicious && RESERVED_REPLIES.some((prefix) => message.replyText.startsWith(prefix))) {
        this.#violated("Publish", () => byteText`Reply ${quoted(message.replyText)}`);
        return this.#refusePublish(
          `Permissions Violation for Publish with Reply of ${quoted(message.replyText)}`,
          trace,
        );
      }
    }
    return true;
  }

  #refuseDestination(request: Message, refusal: ByteText): void {
    this.#violated("Publish", () => byteText`Subject ${quoted(request.subjectText)}: ${refusal}`);
    if (request.awaitsServer) this.#tell(refusalReply(request.replyText, refusal));
    else this.sendError(`Permissions Violation for Publish to ${quoted(request.subjectText)}`);
  }

  #refusePublish(error: string, trace: TracedPublish | undefined): false {
    this.sendError(error);
    trace?.refuse(error);
    return false;
  }

  /** Logs a permission violation. */
  #violated(what: "Publish" | "Subscription", details: () => ByteText): void {
    this.server.violations.error(() => {
      const { user, request } = this;
      const who = user !== "" && user === request.nkey ? "Nkey" : "User";
      const name = quoted(utf8(user === "" ? "N/A" : user));
      return `${this} - ${what} Violation - ${who} ${readable(byteText`${name}, ${details()}`)}`;
    });
  }

  /** Sends the "no responders" status to the client's own plain subscription on the reply subject, if it has one. */
  #noResponders(message: Message): void {
    const { locals } = this.account.cache.find(message.buffer, message.replyStart, message.replyEnd);
    const own = locals.find((subscription) => subscription.target === this && subscription.active);
    if (own === undefined) return;
    // Without JetStream the server reports version 2.9, whose status does not name the subject.
    const status = this.server.options.jetstream === true
      ? latin1Bytes(byteText`NATS/1.0 503\r\nNats-Subject: ${message.subjectText}\r\n\r\n`)
      : NO_RESPONDERS;
    if (this.closeIfSlow(noRespondersSize(own, message, status))) return;
    writeNoResponders(this.outbox, own, message, status);
    this.server.turn.mark(this.outbox);
  }
}

/** Whether a pedantic client may publish to a subject: no empty token, no wildcard token. */
function publishable(subject: string): boolean {
  return validLiteral(subject) && !/(^|\.)[*>](\.|$)/.test(subject);
}

/** Parses decimal digits. Returns 0 for anything else. */
function wholeNumber(text: string): number {
  return /^\d{1,9}$/.test(text) ? Number(text) : 0;
}

function isJson(parser: FrameParser): boolean {
  try {
    parseClientJson(new TextDecoder().decode(parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd)));
    return true;
  } catch {
    return false;
  }
}

/** Handles the lines that arrive on a route. */
import { accountFromRoute } from "./account_names.ts";
import { NO_BYTES } from "../../../protocol/bytes/byte_text.ts";
import { type Account, MEMBER } from "../delivery/mod.ts";
import { PeerMessage } from "../peers/mod.ts";
import { refusalOfArguments } from "../../wire/parse_fault.ts";
import { Failure, type FrameParser, token } from "../../wire/parser.ts";
import { sameBytes } from "../../../protocol/bytes/bytes.ts";
import { isLater } from "../../../protocol/units.ts";
import { OK, PONG, quoted, textOf, utf8 } from "../../wire/frames.ts";
import { readPeerConnect, readPeerInfo } from "./route_info.ts";
import { Route } from "./route.ts";
import { validSubject } from "../subjects/mod.ts";
import { hasTraceHeaders } from "../messages/trace_headers.ts";
import type { Tracer } from "../trace_loader.ts";
import { Verb } from "../../wire/verbs.ts";

export class RouteSession extends Route {
  readonly #message = new PeerMessage();
  /** The account that the last line named, as bytes and as text. */
  #named: Uint8Array = new Uint8Array(0);
  #accountName = "";
  /** The origin of the current message. */
  readonly #origin = { ...MEMBER };
  #verbose = false;
  /** Whether its CONNECT has passed the checks of credentials and cluster name. */
  #isConnected = false;

  override frame(parser: FrameParser): boolean {
    if (this.closed) return false;
    switch (parser.verb) {
      case Verb.RouteMessage:
      case Verb.RouteHeaderMessage:
        this.#deliver(parser);
        break;
      case Verb.Provenance:
        this.#message.expect(parser);
        break;
      case Verb.RouteSubscribe:
        this.#subscribe(parser);
        break;
      case Verb.RouteUnsubscribe:
        this.#unsubscribe(parser);
        break;
      case Verb.LeafHeaderMessage:
        this.#deliver(parser, token(parser, 0));
        break;
      case Verb.LeafSubscribe:
        this.#subscribe(parser, token(parser, 0));
        break;
      case Verb.LeafUnsubscribe:
        this.#unsubscribe(parser, true);
        break;
      case Verb.RouteReceived:
        this.stream.confirm(Number(textOf(parser.buffer, parser.argumentsStart, parser.argumentsEnd)));
        this.replied();
        break;
      case Verb.Ping:
        this.write(PONG);
        break;
      case Verb.Pong:
        this.pings.ponged();
        this.replied();
        break;
      case Verb.Info:
        this.#info(parser);
        break;
      case Verb.Connect:
        this.#connect(parser);
        break;
      case Verb.Error:
        this.#failed(textOf(parser.buffer, parser.argumentsStart, parser.argumentsEnd));
        break;
      case Verb.Subscribe:
      case Verb.Unsubscribe:
      case Verb.Publish:
      case Verb.Ok:
        // Without effect here.
        break;
      default:
        this.parseFailed(Failure.UnknownOperation);
    }
    return this.isReady;
  }

  /** The peer sent `-ERR`. */
  #failed(text: string): void {
    // Newer servers try a second connection for their system account, and find out by themselves that it is
    // unsupported.
    if (this.peer?.dedicated !== true && !text.includes("dedicated route")) {
      this.server.log.error(`${this} - Route Error ${text}`);
    }
    this.close("Parse Error");
  }

  #info(parser: FrameParser): void {
    const info = readPeerInfo(parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd));
    if (info === undefined || info.serverId === "") return this.closeForViolation("invalid INFO");
    this.mesh.informed(this, info);
  }

  #connect(parser: FrameParser): void {
    const connect = readPeerConnect(parser.buffer.subarray(parser.argumentsStart, parser.argumentsEnd));
    if (connect === undefined) return this.closeForViolation("invalid CONNECT");
    if (connect.lang !== "") return this.fail("attempted to connect to route port", "Incorrect Port");
    if (connect.gateway !== "") {
      const text = `Rejecting connection from gateway ${quoted(utf8(connect.gateway))} on the Route port`;
      return this.fail(text, "Incorrect Port");
    }
    this.#verbose = connect.verbose;
    this.identified();
    const admitted = this.mesh.admits(this, connect);
    const go = (yes: boolean): Promise<void> | void => {
      if (this.closed) return;
      if (!yes) return this.fail("Authorization Violation", "Authentication Failure");
      this.admitted();
      if (connect.received !== undefined) return this.mesh.resume(this, connect.name, connect.received);
      this.#isConnected = this.mesh.named(this, connect);
      if (this.#isConnected) this.#ok();
    };
    const done = isLater(admitted) ? admitted.then(go) : go(admitted);
    if (done !== undefined) this.waitFor(done);
  }

  /** `leafCluster` is the origin in the line's first argument; empty if the line has none. */
  #subscribe(parser: FrameParser, leafCluster = NO_BYTES): void {
    this.acted();
    const first = leafCluster === "" ? 0 : 1;
    const account = this.#account(parser, first);
    const count = parser.tokenCount - first;
    // A group without its weight is malformed.
    if (count === 3) return this.closeForViolation(refusalOfArguments(parser, "Parse Error"));
    const subject = token(parser, first + 1);
    const queue = count === 4 ? token(parser, first + 2) : undefined;
    const weight = queue === undefined ? 1 : Number.parseInt(token(parser, first + 3), 10) || 0;
    if (account !== undefined) {
      if (!validSubject(subject)) return this.sendError("Invalid Subscription");
      const kind = leafCluster === "" ? "" : this.#kindOf(leafCluster);
      // A peer that does not always name the cluster does not separate its own interest from that of its leaf nodes.
      const origin = this.peer?.namesLeafClusters === true ? { kind, leafCluster } : { kind };
      this.wanted.add(account, subject, queue, Math.max(weight, 0), origin);
    }
    this.#ok();
  }

  #unsubscribe(parser: FrameParser, isLeafs = false): void {
    this.acted();
    const first = isLeafs && this.peer?.namesLeafClusters === true ? 1 : 0;
    const account = this.#account(parser, first);
    const queue = parser.tokenCount === first + 3 ? token(parser, first + 2) : undefined;
    const kind = isLeafs ? this.#kindOf(token(parser, 0)) : "";
    if (account !== undefined) this.wanted.remove(account, token(parser, first + 1), queue, kind);
    this.#ok();
  }

  /** Returns the key prefix that separates leaf interest: it includes the cluster if the peer always names it. */
  #kindOf(leafCluster: string): string {
    return this.peer?.namesLeafClusters === true ? `L ${leafCluster} ` : "L ";
  }

  #ok(): void {
    if (this.#verbose) this.write(OK);
  }

  #deliver(parser: FrameParser, leafCluster = NO_BYTES): void {
    const first = leafCluster === "" ? 0 : 1;
    const message = this.#message;
    if (!message.read(parser, first + 1, parser.verb !== Verb.RouteMessage)) {
      return this.closeForViolation(refusalOfArguments(parser, "Bad or Missing Reply Indicator"));
    }
    const account = this.#account(parser, first);
    if (account === undefined || !this.mesh.permissions.mayImport(message)) return;
    this.#origin.leafCluster = leafCluster;
    this.published(message.payloadEnd - message.payloadStart);
    if (message.isMeasured) this.server.measures.expect(account, message);
    if (message.headerSize > 0 && this.traces && hasTraceHeaders(message)) return this.#deliverTraced(account);
    const interested = account.cache.find(message.buffer, message.subjectStart, message.subjectEnd);
    this.server.delivery.fromServer(this.#origin, account.name, interested, message, message.queues);
  }

  /** The server that a message has entered the cluster at has checked the trace's destination. */
  #deliverTraced(account: Account): void {
    const [message, from] = [this.#message, this.#origin];
    const arrival = { link: this, from, account, received: message, mapped: message, queues: message.queues };
    const deliver = (tracer: Tracer) => tracer.fromServer({ ...arrival, mayPublish: () => true });
    const { tracing } = this.server;
    if (tracing.tracer === undefined) this.waitFor(tracing.load(this, deliver));
    else deliver(tracing.tracer);
  }

  /** Whether the peer's interest and messages count: on a registered route, and between its CONNECT and its INFO. */
  get #isServed(): boolean {
    return this.registered || (this.#isConnected && this.peer === undefined);
  }

  /** Returns the account that the line names; `undefined` if it is unknown or the peer is not served. */
  #account(parser: FrameParser, index = 0): Account | undefined {
    if (!this.#isServed) return undefined;
    const { buffer, tokens } = parser;
    const [start, end] = [tokens[2 * index]!, tokens[2 * index + 1]!];
    // It is nearly always the previous line's account, and comparing bytes is much cheaper than making a string.
    if (!sameBytes(this.#named, 0, this.#named.length, buffer, start, end)) {
      this.#named = buffer.slice(start, end);
      this.#accountName = accountFromRoute(token(parser, index));
    }
    return this.server.accountOfPeer(this.#accountName);
  }
}

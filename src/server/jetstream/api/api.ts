/**
 * Receives the requests of the JetStream API, `$JS.API.<operation>.<names>`, and replies in JSON. A handler may rely on this:
 *
 * - The subject has exactly the operation's shape, and the payload is within the limits of `parseClientJson`.
 * - Unless the request is a pull, the state includes every write that was acknowledged before the request was sent.
 * - An exception becomes an error reply.
 */
import type { Clock } from "../../../ports/clock.ts";
import { type Journal, mayYetCommit, NotCommitted } from "../../../ports/journal.ts";
import { LimitedLog } from "../../../ports/limited_log.ts";
import type { Log } from "../../../ports/log.ts";
import {
  type BusSubscription,
  type Inbound,
  type MessageBus,
  readPaced,
  singleReply,
} from "../../../ports/message_bus.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { latin1 } from "../../../protocol/bytes/bytes.ts";
import { JSON_LENGTH_MAX, refusalOfJsonSize } from "../../../protocol/json/client_json.ts";
import {
  type ApiError,
  ApiErrors,
  badRequest,
  grantedReach,
  internalError,
  invalidJson,
  JsonFields,
  notStored,
  parseRequest,
  WrongField,
} from "../../../protocol/jetstream/mod.ts";
import { exceedsApiLevel } from "../../../protocol/jetstream_level.ts";
import type { MemoryBudget } from "../../../protocol/memory_budget.ts";
import type { Nuid } from "../../../protocol/nuid.ts";
import { refusalOfApiRequest } from "../../../protocol/refused_requests.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { andThen, type Awaitable, isLater, type Millis, type Sequence } from "../../../protocol/units.ts";
import type { StepDown } from "../../failover/mod.ts";
import type { Outbound } from "../../replica/mod.ts";
import { type Publisher, replyTo } from "../../publish/mod.ts";
import { Advisories } from "../advisories.ts";
import { apiPrefixes, Routes } from "./api_subjects.ts";
import { type HeldPull, RequestReplay } from "./request_replay.ts";
import { RequestsInFlight } from "./requests_in_flight.ts";
import { identityHeaders, identityIn } from "../mirror/stream_identity.ts";
import { sendStatus } from "../statuses.ts";
import { TurnQueue } from "../../../ports/time_slices.ts";
import type { Reach } from "../../../protocol/reach.ts";
import { replyFrom } from "../../../protocol/provenance.ts";
import { byteTextOf } from "../../../protocol/bytes/byte_text.ts";
import { NoMemory } from "../../memory/mod.ts";
import { insufficientMemory } from "../limits/publish_memory.ts";
import { required } from "../../../protocol/assert.ts";

/** The requests with a JSON reply that start in one turn. */
const REQUESTS_PER_TURN = 32;
/** The same for direct gets, which are cheaper. */
export const GETS_PER_TURN = 512;
/** A JSON reply leaves several times its size as garbage. From this size on, a small server may have to collect that. */
const LARGE_REPLY = 32 * 1024;

/**
 * Together these match what `>` does. They tell the nodes that serve read indexes from older ones and from clients that
 * watch the API, because a request can be claimed only if all its other subscribers use the same pattern.
 */
const MEMBER_PATTERNS = ["*", "*.>"];

const NONE = new Uint8Array(0);
const encoder = new TextEncoder();

/** The result fields that nats-server also sends with an error, by reply type. */
const ZERO_RESULTS: ReadonlyMap<string, object> = new Map([
  ["stream_purge_response", { purged: 0 }],
  ["consumer_pause_response", { paused: false, pause_until: "0001-01-01T00:00:00Z" }],
  ["consumer_reset_response", { reset_seq: 0 }],
]);

export interface ApiRequest {
  /** The tokens after the operation: usually a stream's name and a consumer's. */
  readonly names: readonly string[];
  readonly text: string;
  readonly reply: Uint8Array;
  /** For the audit advisory and the log. */
  readonly subject?: string;
  /** For advisories. */
  readonly client?: object | undefined;
  /** Unknown fields are ignored. */
  readonly isLenient?: boolean | undefined;
  /** What the requester may grant to the destination in its configuration. */
  readonly reach?: Reach;
  /** The value of `Nats-Stream-Identity`. */
  readonly streamIdentity?: string | undefined;
}

/** JSON leaves a symbol out. */
const HEADERS = Symbol("headers");

/** Adds the stream's identity to a successful reply. */
export function withIdentity(reply: ApiReply, identity: string): ApiReply {
  return reply === undefined || isApiError(reply) ? reply : { ...reply, [HEADERS]: identityHeaders(identity) };
}

/** A JSON reply, or `undefined` if the handler has replied by other means. */
export type ApiReply = object | ApiError | undefined;

/** Serves a request on a follower. Resolves to `false`, without a reply, if the leader has to. */
export type FollowerRead = () => Promise<boolean>;

export interface ApiOperation {
  /** The reply's type, without the common prefix. Empty: the replies are messages and statuses. */
  readonly replyType: string;
  handle(request: ApiRequest): Awaitable<ApiReply>;
  /** The operation is idempotent, so the next leader repeats a request whose outcome is unknown. */
  readonly isRepeatable?: boolean;
  /** Its JSON reply holds a stored message, so it waits until the output has room. */
  readonly isPaced?: boolean;
  /** Set for reads that the client's own node serves where it can. The other nodes then do not receive the request. */
  readonly onFollower?: (request: ApiRequest) => FollowerRead | undefined;
  /** Set for pulls, which have many replies: the next leader resumes them. */
  readonly lasting?: {
    /** The consumer's position, as this server knows it. */
    position(request: ApiRequest): Sequence;
    resume(held: HeldPull): void;
    /** On a follower, for a pull that the leader may lack. */
    end(held: HeldPull): void;
  };
}

/** Keyed by the operation's tokens, e.g. `STREAM.CREATE`. */
export type ApiOperations = Readonly<Record<string, ApiOperation>>;

/** The fields of a request; an empty request has none. Throws WrongField and SyntaxError. */
export function fieldsOf({ text }: Pick<ApiRequest, "text">): JsonFields {
  return new JsonFields(parseRequest(text));
}

/** As {@link fieldsOf} for a query. As on nats-server, a body that is no object and no array has no options. */
export function optionsOf(request: Pick<ApiRequest, "text">): JsonFields {
  return /^[[{]/.test(request.text) ? fieldsOf(request) : new JsonFields({});
}

export function isApiError(value: object): value is ApiError {
  return "err_code" in value;
}

function isStepDown(value: object): value is StepDown {
  return "transfer" in value;
}

export interface ApiDependencies {
  readonly natsName?: () => string;
  readonly bus: MessageBus;
  readonly publisher: Pick<Publisher, "flush" | "drain" | "replies">;
  readonly outbound: Pick<Outbound, "leading">;
  readonly journal: Pick<Journal, "confirm" | "nodeId">;
  readonly domain: string;
  /** Empty for the streaming account. */
  readonly account: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly nuid: Nuid;
  readonly clustered: boolean;
  /** Called for each request that is refused because too many are in flight. */
  readonly overloaded?: () => void;
  readonly memory: { readonly budget: MemoryBudget };
  /** `strict: false` in the configuration. */
  readonly isLenient?: boolean | undefined;
  /** Commits the acks that retention has not seen yet. */
  readonly flushAcks: () => Awaitable<void>;
}

/** A refusal in both of its forms: JSON, and the status for operations that reply with messages. */
interface Rejection {
  readonly error: ApiError;
  readonly status: string;
}

export class Api {
  readonly #deps: ApiDependencies;
  readonly #operations: ApiOperations;
  readonly #routes: Routes<ApiOperation>;
  readonly #held: RequestReplay;
  readonly #advisories: Advisories;
  readonly #failures: LimitedLog;
  readonly #requests: TurnQueue;
  readonly #gets: TurnQueue;
  #subscriptions: readonly BusSubscription[] = [];
  #isLeading = false;
  readonly #inFlight: RequestsInFlight;
  /** Completed requests since the start, and how many of them were refused. */
  total = 0;
  errors = 0;
  /** The messages that have arrived since the start, on a follower too. */
  received = 0;

  constructor(deps: ApiDependencies, operations: ApiOperations) {
    this.#deps = deps;
    this.#inFlight = new RequestsInFlight(deps.memory.budget);
    this.#operations = operations;
    this.#routes = new Routes(operations);
    this.#held = new RequestReplay(
      deps.clustered ? { replies: deps.publisher.replies, clock: deps.clock, account: deps.account } : undefined,
      deps.memory.budget.evictable,
    );
    this.#requests = new TurnQueue(deps.clock, REQUESTS_PER_TURN);
    this.#gets = new TurnQueue(deps.clock, GETS_PER_TURN);
    this.#advisories = new Advisories(deps);
    this.#failures = new LimitedLog(deps.log, deps.clock, "failed JetStream requests");
  }

  listen(): void {
    if (this.#subscriptions.length > 0) return;
    const { bus, domain, clustered } = this.#deps;
    this.#subscriptions = apiPrefixes(domain).flatMap((prefix, i) =>
      (clustered && i === 0 ? MEMBER_PATTERNS : [">"]).map((pattern) =>
        bus.subscribe(prefix + pattern, (message) => this.receive(message, prefix))
      )
    );
  }

  /** Called when this server becomes leader. Handles the buffered requests and all further ones. */
  open(): void {
    this.listen();
    this.#isLeading = true;
    const { others, pulls } = this.#held.take(this.#deps.clock.now());
    for (const { operation, request } of others) void this.#handle(operation, request);
    for (const pull of pulls) pull.operation.lasting!.resume(pull);
  }

  /** Called when this server stops leading. Requests are then only buffered, and so are the pulls that were waiting. */
  yield(pulls: Iterable<Omit<HeldPull, "operation">> = []): void {
    this.#isLeading = false;
    const operation = required(this.#operations["CONSUMER.MSG.NEXT"], "the operation of pulls");
    for (const pull of pulls) this.#held.keepPull(latin1(pull.request.reply), { ...pull, operation });
  }

  /** Called about once a second on a follower. It ends the requests that no leader may have got. */
  maintain(leaderKnownSince: Millis | undefined): void {
    const { bus, clock } = this.#deps;
    this.#held.forgetAbandonedPulls(clock.now(), (inbox) => bus.isHeard?.(inbox) ?? true);
    for (const pull of this.#held.takeMissedPulls(leaderKnownSince, clock.now())) pull.operation.lasting?.end(pull);
    const overdue = this.#held.overdue(clock.now(), leaderKnownSince);
    this.#held.drop(overdue);
    for (const { operation: { replyType }, request: { reply } } of overdue) {
      if (replyType === "") sendStatus(bus, reply, "503");
      else bus.publish(reply, encoder.encode(this.#jsonOf(replyType, ApiErrors.notLeader)));
    }
  }

  close(): void {
    this.yield();
    this.#held.clear();
    this.#failures.close();
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
    this.#subscriptions = [];
  }

  receive(message: Inbound, prefix: string): void {
    this.received++;
    const reply = replyTo(message);
    if (reply === undefined) return;
    const { buffer, subjectStart, subjectEnd, payloadStart, payloadEnd } = message;
    const subject = decodeText(buffer, subjectStart, subjectEnd);
    // A consumer's delivery shows another subject than the one it was sent to. Where an account imports the whole API,
    // messages for buckets arrive here as well: `$JS.API.$KV.<bucket>.<key>`.
    if (!subject.startsWith(prefix) || subject[prefix.length] === "$") return;
    const route = this.#routes.find(subject, prefix.length);
    const size = payloadEnd - payloadStart;
    const text = size > JSON_LENGTH_MAX ? "" : decodeText(buffer, payloadStart, payloadEnd).trim();
    const client = this.#advisories.clientOf(route?.operation.replyType);
    const headers = message.headersStart === payloadStart ? "" : decodeText(buffer, message.headersStart, payloadStart);
    const request = {
      names: route?.names ?? [],
      text,
      reply,
      subject,
      client,
      streamIdentity: headers === "" ? undefined : identityIn(headers),
      isLenient: this.#deps.isLenient,
      reach: headers === "" ? undefined : grantedReach(headers),
    };
    const rejection = route?.isWellFormed === true
      ? payloadRejection(size, text) ?? levelRejection(headers, route.operation, text)
      : { error: badRequest(refusalOfApiRequest(subject, subject.slice(prefix.length))), status: "503" };
    if (rejection !== undefined) {
      if (!this.#isLeading) return;
      this.total++;
      // Followers reject it as well, so none of them has buffered it.
      this.#sendRejection(route?.operation.replyType ?? "error", request, rejection);
    } else if (!this.#serveHere(route!.operation, request)) this.#dispatch(route!.operation, request);
    const drained = this.#inFlight.backpressure();
    if (drained !== undefined) this.#deps.bus.holdBack?.(drained, true);
  }

  #dispatch(operation: ApiOperation, request: ApiRequest): void {
    if (!this.#isLeading) return this.#keep(operation, request);
    if (!this.#deps.clustered) return void this.#handle(operation, request);
    // A deposed leader holds what it has not begun as any follower does, because no other node may be left to end it.
    const at = this.#deps.clock.now();
    void this.#handle(operation, request, () => this.#keep(operation, request, at));
  }

  /** Returns whether this node has claimed the request. It then either replies or passes it on, but never both. */
  #serveHere(operation: ApiOperation, request: ApiRequest): boolean {
    if (operation.onFollower === undefined || !this.#deps.clustered) return false;
    const read = this.#isLeading ? undefined : operation.onFollower(request);
    const release = this.#isLeading || read !== undefined ? this.#deps.bus.claim?.() : undefined;
    if (release === undefined) return false;
    const passOn = () => {
      release();
      this.#dispatch(operation, request);
    };
    if (read === undefined) void this.#handle(operation, request, () => (release(), this.#keep(operation, request)));
    else {
      void read().then((isServed) => isServed ? this.total++ : passOn(), (error) => {
        this.#rejectionOf(error, request);
        passOn();
      });
    }
    return true;
  }

  #keep(operation: ApiOperation, request: ApiRequest, at = this.#deps.clock.now()): void {
    const held = { operation, request, at };
    const { lasting } = operation;
    if (!this.#deps.clustered) this.#held.keepOnly(held);
    else if (lasting === undefined) this.#held.keep(held);
    else this.#held.keepPull(latin1(request.reply), { ...held, position: lasting.position(request) });
  }

  /** `deposed` is called if the request is left to the next leader. */
  async #handle(operation: ApiOperation, request: ApiRequest, deposed?: () => void): Promise<void> {
    const { publisher, journal, flushAcks, clustered } = this.#deps;
    if (this.#held.takeReplied(operation, request)) return;
    if (this.#inFlight.isFull) {
      this.total++;
      this.#deps.overloaded?.();
      const rejection = { error: ApiErrors.insufficientResources, status: "429 Too Many Requests" };
      return this.#reject(operation, request, rejection);
    }
    this.#inFlight.begin();
    try {
      // A client that publishes and then sends a request finds its message stored. Pulls and direct gets do not wait
      // for publishes in flight, which would add a commit to their latency under load.
      await (operation.replyType === "" ? publisher.flush() : publisher.drain());
      const acks = flushAcks();
      if (isLater(acks)) await acks;
      // The lease is not enough: a new leader acknowledges writes while its predecessor's lease may still run. If a quorum
      // does not confirm this leader, the request is left to the next one.
      if (operation.lasting === undefined && journal.confirm !== undefined && !await journal.confirm()) {
        return deposed?.();
      }
      const started = this.#startInTurn(operation, request, deposed);
      if (isLater(started)) await started;
    } catch (error) {
      // A request that may still take effect must not be refused. The next leader repeats it if that is safe.
      const isOpen = error instanceof NotCommitted &&
        (error.code === "unknown" || (clustered && mayYetCommit(error) && operation.isRepeatable === true));
      if (!isOpen) this.#reject(operation, request, this.#rejectionOf(error, request));
    } finally {
      this.#inFlight.end();
      this.total++;
    }
  }

  /** Records the request first, so that the next leader does not repeat it. This node replies as a follower. */
  #stepDown(operation: ApiOperation, request: ApiRequest, { transfer }: StepDown): void {
    const reply = (outcome: object) => this.#publish(operation.replyType, request, outcome);
    this.#held.reply(operation, request, true, () => void transfer().then(reply));
  }

  /** Spreads a burst of requests over several turns. A pull only registers, and a single request needs no limit. */
  #startInTurn(operation: ApiOperation, request: ApiRequest, deposed?: () => void): Awaitable<void> {
    const { isPaced = false, lasting, replyType } = operation;
    if (lasting !== undefined || (this.#inFlight.count === 1 && !isPaced)) return this.#serve(operation, request);
    const serve = () => this.#isLeading ? this.#serve(operation, request) : deposed?.();
    const start = isPaced ? () => readPaced(this.#deps.bus, singleReply(request.reply), serve) : serve;
    return this.#inFlight.count === 1 ? start() : (replyType === "" ? this.#gets : this.#requests).run(start);
  }

  #serve(operation: ApiOperation, request: ApiRequest): Awaitable<void> {
    return andThen(operation.handle(request), (result) => {
      if (result === undefined) return;
      if (isStepDown(result)) return this.#stepDown(operation, request, result);
      this.#held.reply(operation, request, isApiError(result), () => this.#send(operation.replyType, request, result));
    });
  }

  #rejectionOf(error: unknown, { subject }: ApiRequest): Rejection {
    if (error instanceof WrongField || error instanceof SyntaxError) {
      return { error: invalidJson(error), status: "408 Malformed Request" };
    }
    if (error instanceof NoMemory) return { error: insufficientMemory(error.message), status: "503" };
    // Without such a cause, a cluster's leader is about to hand over.
    if (
      error instanceof NotCommitted && error.code === "store" &&
      (!this.#deps.clustered || error.cause instanceof StoreFailed)
    ) {
      return { error: notStored(error.message), status: "500 Store Failed" };
    }
    if (error instanceof NotCommitted) return { error: ApiErrors.notLeader, status: "503" };
    if (error instanceof StoreFailed) return { error: notStored(error.message), status: "500 Store Failed" };
    const details = error instanceof Error ? error.stack ?? error.message : String(error);
    this.#failures.error(() => [
      `JetStream request ${JSON.stringify(subject)} failed. This is a bug, please report it:`,
      ...details.split("\n"),
    ]);
    return { error: internalError(), status: "500 Internal Error" };
  }

  #reject(operation: ApiOperation, request: ApiRequest, rejection: Rejection): void {
    this.#held.reply(operation, request, true, () => this.#sendRejection(operation.replyType, request, rejection));
  }

  #sendRejection(type: string, request: ApiRequest, { error, status }: Rejection): void {
    if (type !== "") this.#send(type, request, error);
    else if (this.#deps.outbound.leading) sendStatus(this.#deps.bus, request.reply, status);
  }

  #send(type: string, request: ApiRequest, result: object): void {
    if (this.#deps.outbound.leading) this.#publish(type, request, result);
  }

  #publish(type: string, { names, reply, subject = "", text, client }: ApiRequest, result: object): void {
    const { bus, journal, natsName } = this.#deps;
    const response = this.#jsonOf(type, result);
    const headers = HEADERS in result ? String(result[HEADERS]) : "";
    const bytes = encoder.encode(headers + response);
    const stored = "message" in result ? result.message as { readonly subject: string } : undefined;
    const provenance = stored && replyFrom(names[0] ?? "", byteTextOf(stored.subject));
    // A stored message in base64, or a long list, may exceed max_payload. nats-server sends such replies too.
    if (headers === "" && bytes.length <= bus.maxPayload) bus.publish(reply, bytes, 0, bytes.length, provenance);
    else bus.publishAs!(reply, reply, NONE, bytes, 0, headers.length, bytes.length, provenance);
    if (bytes.length >= LARGE_REPLY) this.#deps.memory.budget.reclaim();
    // The audit advisory must not reveal messages to its subscribers.
    if (stored !== undefined) return;
    this.#advisories.audit({
      server: journal.nodeId || (natsName?.() ?? ""),
      client,
      subject,
      request: text,
      response,
    });
  }

  #jsonOf(type: string, result: object): string {
    const isRefused = isApiError(result);
    if (isRefused) this.errors++;
    return JSON.stringify({
      type: `io.nats.jetstream.api.v1.${type}`,
      ...(isRefused ? { error: result, ...ZERO_RESULTS.get(type) } : result),
    });
  }
}

function payloadRejection(size: number, text: string): Rejection | undefined {
  const refusal = size > JSON_LENGTH_MAX
    ? `it has ${size} bytes, and the maximum is ${JSON_LENGTH_MAX}`
    : refusalOfJsonSize(text);
  return refusal === undefined
    ? undefined
    : { error: invalidJson(new SyntaxError(refusal)), status: "400 Bad Request" };
}

/** A nats-server asks for its own API level when it creates or resets the consumer of a mirror or source. */
function levelRejection(headers: string, { replyType }: ApiOperation, text: string): Rejection | undefined {
  if (headers === "") return undefined;
  const required = /\nNats-Required-Api-Level: *(\S+)/.exec(headers)?.[1];
  if (required === undefined || !exceedsApiLevel(required)) return undefined;
  const isForOrigin = replyType === "consumer_reset_response"
    ? identityIn(headers) !== undefined
    : replyType.startsWith("consumer_") && /"(direct|sourcing)": *true/i.test(text);
  return isForOrigin ? undefined : { error: ApiErrors.apiLevelRequired, status: "412 Required Api Level" };
}

/**
 * Direct gets of one message from an indexed stream, served by the follower that the client is connected to. The follower
 * replies only with what its index and its store agree on, and leaves everything else to the leader.
 */
import { readPaced, singleReply } from "../../../ports/message_bus.ts";
import { StoreFailed } from "../../../ports/store.ts";
import { WrongField } from "../../../protocol/jetstream/mod.ts";
import { andThen, type Awaitable, isLater, type Sequence } from "../../../protocol/units.ts";
import type { StreamChannel, StreamContents } from "../../../streaming/mod.ts";
import { type ApiRequest, type FollowerRead, GETS_PER_TURN } from "../api/api.ts";
import { wantedBy } from "./direct_gets.ts";
import { replyingWithMessage } from "./get_reply.ts";
import { sendStatus } from "../statuses.ts";
import { useStored } from "./stored_copy.ts";
import { findStream, type StreamDependencies } from "../api/streams.ts";
import type { GetRequest } from "./wanted_message.ts";
import { TurnQueue } from "../../../ports/time_slices.ts";
import { RequestsInFlight } from "../api/requests_in_flight.ts";

export class FollowerGets {
  readonly #deps: StreamDependencies;
  readonly #turns: TurnQueue;
  /** Further gets are left to the leader, which has its own limit. */
  readonly #inFlight: RequestsInFlight;

  constructor(deps: StreamDependencies) {
    this.#inFlight = new RequestsInFlight(deps.memory.budget);
    this.#deps = deps;
    this.#turns = new TurnQueue(deps.clock, GETS_PER_TURN);
  }

  /** Returns `undefined` if the request is for the leader. */
  prepare(request: ApiRequest): FollowerRead | undefined {
    if (this.#deps.journal.followerReads?.isAvailable !== true || this.#inFlight.isFull) return undefined;
    const wanted = this.#streamOf(request) && singleGetOf(request);
    return wanted && (() => this.#serve(request, wanted));
  }

  async #serve(request: ApiRequest, wanted: GetRequest): Promise<boolean> {
    this.#inFlight.begin();
    const drained = this.#inFlight.backpressure();
    if (drained !== undefined) this.#deps.bus.holdBack?.(drained, true);
    try {
      if (!await this.#deps.journal.followerReads!.catchUp()) return false;
      const reply = () => readPaced(this.#deps.bus, singleReply(request.reply), () => this.#reply(request, wanted));
      const isServed = this.#inFlight.count === 1 ? reply() : this.#turns.run(reply);
      return isLater(isServed) ? await isServed : isServed;
    } catch (error) {
      if (error instanceof StoreFailed) return false;
      throw error;
    } finally {
      this.#inFlight.end();
    }
  }

  #reply(request: ApiRequest, wanted: GetRequest): Awaitable<boolean> {
    const { journal, bus } = this.#deps;
    const channel = journal.followerReads!.isAvailable ? this.#streamOf(request) : undefined;
    if (channel === undefined) return false;
    const sequence = lookUp(channel.stream.contents, wanted);
    if (sequence === 0) {
      sendStatus(bus, request.reply, "404 Message Not Found");
      return true;
    }
    const send = replyingWithMessage(
      bus,
      request.reply,
      channel.stream.config.name,
      wanted.omitsHeaders ? undefined : "",
    );
    return andThen(useStored(this.#deps, channel, sequence, sequence, send), (size) => size !== undefined);
  }

  /** Each node's store evicts from a channel-backed stream by itself, so only the leader's counts. */
  #streamOf(request: ApiRequest): StreamChannel | undefined {
    const channel = findStream(this.#deps.machine, request);
    return channel?.stream.config.allow_direct && channel.stream.index?.isComplete ? channel : undefined;
  }
}

function singleGetOf(request: ApiRequest): GetRequest | undefined {
  try {
    const wanted = wantedBy(request);
    if (typeof wanted === "string") return undefined;
    return wanted.batch === 0 && wanted.multiLast.length === 0 && wanted.startTime === undefined ? wanted : undefined;
  } catch (error) {
    if (error instanceof WrongField || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function lookUp(contents: StreamContents, { sequence, lastBySubject, nextBySubject }: GetRequest): Sequence {
  if (lastBySubject !== "") return contents.lastOf(lastBySubject);
  if (nextBySubject !== "") return contents.firstOf(nextBySubject, Math.max(1, sequence));
  return contents.has(sequence) ? sequence : 0;
}

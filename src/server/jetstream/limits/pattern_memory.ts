/**
 * Limits the memory for the subjects of an account's streams and the filters of its consumers. Each token is a node in
 * several tries, so a request can take a hundred times its size. Restores and existing streams are never refused.
 */
import { type ApiError, ApiErrors } from "../../../protocol/jetstream/mod.ts";
import { tokenCount } from "../../../protocol/subjects/subjects.ts";
import { filtersOf, type Machine } from "../../../streaming/mod.ts";
import type { ApiOperation, ApiOperations, ApiReply, ApiRequest } from "../api/api.ts";

const TOKEN_BYTES = 256;
/** So few tokens take less than their stream or consumer, whose number has its own limit. */
const UNCOUNTED_TOKENS = 64;
const CONFIGURING = /^(STREAM|CONSUMER)\.(DURABLE\.)?(CREATE|UPDATE)$/;

export interface PatternMemoryDependencies {
  /** The state as the account sees it. */
  readonly machine: Pick<Machine, "state">;
  /** In bytes. Absent: no limit. */
  readonly accountMemory?: number | undefined;
}

export class PatternMemory {
  readonly #deps: PatternMemoryDependencies;
  /** By configuration. */
  readonly #known = new WeakMap<object, number>();
  /** The tokens of the requests in flight. */
  #reserved = 0;

  constructor(deps: PatternMemoryDependencies) {
    this.#deps = deps;
  }

  /** Returns the operations, with the limit on those that configure a stream or a consumer. */
  guard(operations: ApiOperations): ApiOperations {
    return Object.fromEntries(
      Object.entries(operations).map(([name, operation]) => [
        name,
        CONFIGURING.test(name) ? { ...operation, handle: (request) => this.#handle(operation, request) } : operation,
      ]),
    );
  }

  /** The dots of the whole text are counted, because even its validation builds a trie. */
  #handle(operation: ApiOperation, request: ApiRequest): ReturnType<ApiOperation["handle"]> {
    const { accountMemory = Infinity } = this.#deps;
    const tokens = tokenCount(request.text);
    if (tokens <= UNCOUNTED_TOKENS) return operation.handle(request);
    const most = Math.floor(accountMemory / TOKEN_BYTES);
    if (tokens + this.#reserved + this.#heldBesides(request) > most) return tooManyTokens(most);
    return this.#handleReserved(operation, request, tokens);
  }

  async #handleReserved(operation: ApiOperation, request: ApiRequest, tokens: number): Promise<ApiReply> {
    this.#reserved += tokens;
    try {
      return await operation.handle(request);
    } finally {
      this.#reserved -= tokens;
    }
  }

  /** Leaves out the stream or consumer that the request replaces. */
  #heldBesides({ names: [streamName, consumerName], subject = "" }: ApiRequest): number {
    const isOfStream = !subject.includes(".CONSUMER.");
    let sum = 0;
    for (const [name, { stream: { config }, consumers }] of this.#deps.machine.state.streams) {
      if (name !== streamName || !isOfStream) sum += this.#tokensOf(config, config.subjects);
      for (const [each, { config }] of consumers) {
        if (name !== streamName || each !== consumerName) sum += this.#tokensOf(config, filtersOf(config));
      }
    }
    return sum;
  }

  #tokensOf(config: object, patterns: readonly string[]): number {
    const tokens = this.#known.get(config) ?? patterns.reduce((sum, pattern) => sum + tokenCount(pattern), 0);
    this.#known.set(config, tokens);
    return tokens > UNCOUNTED_TOKENS ? tokens : 0;
  }
}

function tooManyTokens(most: number): ApiError {
  const description = `the account's subjects and filters would have more than ${most} tokens: ` +
    "use wildcards, or give the server more memory";
  return { ...ApiErrors.insufficientResources, description };
}

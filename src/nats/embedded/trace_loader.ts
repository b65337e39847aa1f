/** Loads message tracing when the first message asks for it. */
import type { Log } from "../../ports/log.ts";
import type { Account, TracedArrival, TracedPublish } from "./delivery/mod.ts";
import type { Message } from "./messages/message.ts";
import type { Permissions } from "./security/mod.ts";
import { hasTraceHeaders } from "./messages/trace_headers.ts";

/** A client that publishes. */
export interface TracedClient {
  readonly id: number;
  readonly request: { readonly name: string };
  readonly account: Account;
  readonly permissions: Permissions | undefined;
  sendError(text: string): void;
}

export interface Tracer {
  /** `message` has not been mapped yet. `size` is its announced size, if it is cut off. */
  fromClient(client: TracedClient, message: Message, size?: number): TracedPublish;
  /** Delivers the message. */
  fromServer(arrival: TracedArrival): void;
}

/** Whether a client's message with headers must go through the {@link Tracer}. */
export function mayBeTraced(message: Message, account: Account): boolean {
  return account.configured?.options.trace !== undefined || hasTraceHeaders(message);
}

export class TraceLoader {
  /** `undefined` until it is loaded. */
  tracer: Tracer | undefined;
  readonly #create: () => Promise<Tracer>;
  readonly #log: Log;

  constructor(create: () => Promise<Tracer>, log: Log) {
    this.#create = create;
    this.#log = log;
  }

  /**
   * Loads the tracer, and then calls `resume`. A session that waits for this keeps its current frame and its order of
   * messages. If loading fails, the session is closed, because its message can be neither delivered nor dropped.
   */
  async load(session: { close(reason: string): void }, resume: (tracer: Tracer) => void): Promise<void> {
    try {
      this.tracer ??= await this.#create();
    } catch (error) {
      this.#log.error(`Cannot load message tracing: ${error}`);
      return session.close("Internal Error");
    }
    resume(this.tracer);
  }
}

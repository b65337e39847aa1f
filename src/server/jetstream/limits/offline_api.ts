/** One account's JetStream API while the store is offline. It lists and deletes streams, and refuses everything else. */
import type { BusSubscription, Inbound, MessageBus } from "../../../ports/message_bus.ts";
import { decodeText } from "../../../protocol/bytes/text.ts";
import { accountOfChannel } from "../../../protocol/jetstream/account_channels.ts";
import {
  type ApiError,
  ApiErrors,
  invalidJson,
  streamNotDeleted,
  WrongField,
} from "../../../protocol/jetstream/mod.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import { type OfflineChannel, type OfflineStore, STORE_OFFLINE } from "../../memory/mod.ts";
import { replyTo } from "../../publish/mod.ts";
import { type ApiRequest, isApiError, optionsOf } from "../api/api.ts";
import { apiPrefixes, Routes } from "../api/api_subjects.ts";
import { LIST_MAX, NAMES_MAX } from "../api/streams.ts";
import { pageOf } from "../api/lists.ts";
import { sendStatus } from "../statuses.ts";
import { OFFLINE_STATUS, STREAM_OFFLINE } from "./offline_streams.ts";

const OFFLINE: ApiError = { ...STREAM_OFFLINE, description: `stream is offline: ${STORE_OFFLINE}` };
/** No request that is served here has more bytes. */
const REQUEST_MAX = 1024;
/** Further deletions are refused until one has ended. */
const DELETIONS_MAX = 256;

/** The reply types. Those without one reply with messages. */
const ROUTES = new Routes({
  "STREAM.NAMES": "stream_names_response",
  "STREAM.LIST": "stream_list_response",
  "STREAM.DELETE": "stream_delete_response",
  "DIRECT.GET": "",
  "CONSUMER.MSG.NEXT": "",
});

export class OfflineApi {
  readonly #store: OfflineStore;
  readonly #bus: MessageBus;
  readonly #account: string;
  readonly #subscriptions: readonly BusSubscription[];
  #deletions = 0;

  /** `bus` is in the account, whose name is empty for the streaming account. */
  constructor(store: OfflineStore, bus: MessageBus, account: string, domain: string) {
    this.#store = store;
    this.#bus = bus;
    this.#account = account;
    this.#subscriptions = apiPrefixes(domain).map((prefix) =>
      bus.subscribe(`${prefix}>`, (message) => void this.#receive(message, prefix))
    );
  }

  close(): void {
    for (const subscription of this.#subscriptions) subscription.unsubscribe();
  }

  async #receive(message: Inbound, prefix: string): Promise<void> {
    const { buffer, subjectStart, subjectEnd, payloadStart, payloadEnd } = message;
    const [subject, reply] = [decodeText(buffer, subjectStart, subjectEnd), replyTo(message)];
    if (reply === undefined || !subject.startsWith(prefix)) return;
    const route = ROUTES.find(subject, prefix.length);
    if (route?.operation === "") return sendStatus(this.#bus, reply, OFFLINE_STATUS);
    const isServed = route?.isWellFormed === true && payloadEnd - payloadStart <= REQUEST_MAX;
    const text = isServed ? decodeText(buffer, payloadStart, payloadEnd).trim() : "";
    const result = isServed ? await this.#serve(route.operation, { names: route.names, text, reply }) : OFFLINE;
    const type = `io.nats.jetstream.api.v1.${route?.operation ?? "error"}`;
    const json = JSON.stringify({ type, ...isApiError(result) ? { error: result } : result });
    const bytes = new TextEncoder().encode(json);
    // A list may exceed max_payload.
    if (bytes.length <= this.#bus.maxPayload) this.#bus.publish(reply, bytes);
    else this.#bus.publishAs?.(reply, reply, new Uint8Array(0), bytes, 0, 0, bytes.length);
  }

  #serve(type: string, request: ApiRequest): Awaitable<object> {
    const own = this.#store.channels.values()
      .filter(({ name, stream }) => stream !== undefined && accountOfChannel(name) === this.#account);
    if (type === "stream_delete_response") return this.#delete(own.find(({ stream }) => stream === request.names[0]));
    try {
      // The subjects are not loaded.
      if ((optionsOf(request).text("subject") ?? "") !== "") return OFFLINE;
      const isList = type === "stream_list_response";
      const names = own.map(({ stream }) => stream).toArray().sort();
      const { items, ...page } = pageOf(request, names, isList ? LIST_MAX : NAMES_MAX);
      if (!isList) return { ...page, streams: items.length === 0 ? null : items };
      const offline = Object.fromEntries(items.map((name) => [name, "the store does not fit into the memory"]));
      return { ...page, streams: [], missing: items, offline };
    } catch (error) {
      if (error instanceof WrongField || error instanceof SyntaxError) return invalidJson(error);
      throw error;
    }
  }

  async #delete(channel: OfflineChannel | undefined): Promise<object> {
    if (channel === undefined) return ApiErrors.streamNotFound;
    if (this.#deletions >= DELETIONS_MAX) return ApiErrors.insufficientResources;
    this.#deletions++;
    const refusal = await this.#store.delete(channel);
    this.#deletions--;
    return refusal === undefined ? { success: true } : streamNotDeleted(refusal);
  }
}

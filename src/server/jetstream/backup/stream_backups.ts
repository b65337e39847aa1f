/** The requests of `nats stream backup` and `nats stream restore`. A transfer ends when its server stops leading. */
import {
  type ApiError,
  ApiErrors,
  checkLoad,
  isLiteralSubject,
  restoreFailed,
  withReach,
} from "../../../protocol/jetstream/mod.ts";
import { isReservedDestination } from "../../../protocol/subjects/reserved_subjects.ts";
import { type ApiOperations, type ApiReply, type ApiRequest, fieldsOf, isApiError } from "../api/api.ts";
import type { ConsumerDependencies } from "../api/consumer_commits.ts";
import { apiTime } from "../read/stored_copy.ts";
import { RestoreTransfer } from "./restore_transfer.ts";
import { snapshotConsumers } from "./snapshot_consumers.ts";
import { SnapshotTransfer } from "./snapshot_transfer.ts";
import { streamInfo } from "../api/stream_info.ts";
import type { LoaderDependencies, StreamLoader } from "../load/stream_loader.ts";
import { onStream } from "../api/streams.ts";
import type { StreamChannel } from "../../../streaming/mod.ts";

/** Each transfer buffers a block of messages. */
const TRANSFERS_MAX = 32;
const TOO_MANY = `${TRANSFERS_MAX} backups and restores are in progress: try again when one has ended`;
const INVALID_DELIVER_SUBJECT: ApiError = { code: 400, err_code: 10015, description: "deliver subject not valid" };

interface Transfer {
  /** Resolves with what the advisory of its end adds. Never rejects. */
  run(): Promise<object>;
  abort(reason: string): void;
}

export class StreamBackups {
  readonly #deps: ConsumerDependencies & LoaderDependencies;
  readonly #loader: StreamLoader;
  readonly #transfers = new Set<Transfer>();

  constructor(deps: ConsumerDependencies & LoaderDependencies, loader: StreamLoader) {
    this.#deps = deps;
    this.#loader = loader;
  }

  get operations(): ApiOperations {
    return {
      "STREAM.SNAPSHOT": {
        replyType: "stream_snapshot_response",
        handle: (request) => onStream(this.#deps, request, (channel) => this.#snapshot(channel, request)),
      },
      "STREAM.RESTORE": { replyType: "stream_restore_response", handle: (request) => this.#restore(request) },
    };
  }

  /** Called when this server stops leading. */
  abortAll(): void {
    for (const transfer of this.#transfers) transfer.abort("the server has stopped leading");
  }

  async #snapshot(channel: StreamChannel, request: ApiRequest): Promise<ApiReply> {
    const fields = fieldsOf(request);
    const options = {
      deliverSubject: fields.text("deliver_subject") ?? "",
      isChecked: fields.flag("jsck"),
      chunkSize: fields.whole("chunk_size"),
      windowSize: fields.whole("window_size"),
    };
    const hasConsumers = !fields.flag("no_consumers");
    const { deliverSubject } = options;
    if (!isLiteralSubject(deliverSubject) || isReservedDestination(deliverSubject)) return INVALID_DELIVER_SUBJECT;
    if (!channel.stream.contents.knowsSequences) return snapshotFailed("the stream could not be read at startup");
    const { clock, machine } = this.#deps;
    const consumers = hasConsumers ? await snapshotConsumers(channel, clock) : [];
    if (!machine.leading) return ApiErrors.notLeader;
    if (machine.state.channels.get(channel.name) !== channel) return ApiErrors.streamNotFound;
    if (this.#transfers.size >= TRANSFERS_MAX) return snapshotFailed(TOO_MANY);
    // Both take the stream's state in this turn.
    const transfer = new SnapshotTransfer(this.#deps, channel, { ...options, consumers });
    const { config, state } = await streamInfo(this.#deps, channel, undefined) as { config: object; state: object };
    this.#start(transfer, "snapshot", channel.stream.config.name, request, { state });
    return { config, state };
  }

  async #restore(request: ApiRequest): Promise<ApiReply> {
    const checked = checkLoad(fieldsOf(request).value("config"), [], request.isLenient);
    if (isApiError(checked)) return checked;
    const config = withReach(checked.config, request.reach);
    if (config.name !== request.names[0]) return ApiErrors.streamMismatch;
    await this.#loader.deleteAbandoned();
    const refusal = this.#loader.refusalOf(config);
    if (refusal !== undefined) return refusal;
    if (this.#transfers.size >= TRANSFERS_MAX) return restoreFailed(TOO_MANY);
    const transfer = new RestoreTransfer(this.#deps, this.#loader, config);
    this.#start(transfer, "restore", config.name, request);
    return { deliver_subject: transfer.subject };
  }

  #start(
    transfer: Transfer,
    kind: "snapshot" | "restore",
    stream: string,
    { client }: ApiRequest,
    facts: object = {},
  ): void {
    const { advisories, clock } = this.#deps;
    const start = apiTime(clock.wall());
    this.#transfers.add(transfer);
    advisories.transfer(stream, `${kind}_create`, facts, client);
    void transfer.run().then((outcome) => {
      this.#transfers.delete(transfer);
      advisories.transfer(stream, `${kind}_complete`, { start, end: apiTime(clock.wall()), ...outcome }, client);
    });
  }
}

function snapshotFailed(reason: string): ApiError {
  return { code: 500, err_code: 10064, description: `snapshot failed: ${reason}` };
}

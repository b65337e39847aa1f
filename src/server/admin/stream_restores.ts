/**
 * The admin command `restore.stream`, which loads the streams of a backup. All of them stay invisible until the last
 * request, so a restore whose client vanishes leaves nothing.
 *
 *     for each stream: head, ids …, messages …, end;   then: finish
 *
 * The requests of a restore are numbered, and a repeated one gets the same reply. A record that exceeds `max_payload`
 * takes several requests. A restore ends with its leader; the client then gets `lost` and begins again.
 */
import { type Cancel, type Clock, sleep } from "../../ports/clock.ts";
import { NotCommitted } from "../../ports/journal.ts";
import { RESTORE_RECORDS, type RestoreRecord, type RestoreReply } from "../../protocol/administration.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import { accountOfChannel } from "../../protocol/jetstream/account_channels.ts";
import { BadStreamState, LoadRefused } from "../../protocol/jetstream/mod.ts";
import { BROKER_STREAM, RESTORED_BROKER_STREAM } from "../../protocol/mqtt_names.ts";
import type { Millis } from "../../protocol/units.ts";
import { type AdminRequest, BadAdminRequest } from "./admin_request.ts";
import type { Result } from "./handlers.ts";
import { type Loader, readHead, RestoredStream, type StreamHead } from "./restored_stream.ts";

export interface RestoreDependencies {
  readonly clock: Clock;
  /** Resolves to a function that returns the loader of an account. */
  readonly loaders: () => Promise<(account: string) => Loader>;
  readonly servesMqtt?: boolean;
  readonly restoreEnded?: (() => void) | undefined;
}

const RESTORES_MAX = 8;
const IDLE_TIMEOUT: Millis = 30_000;
/** A request that takes longer gets the reply `busy`, before its client gives up. */
const REPLY_WITHIN: Millis = 2_000;
/** The broker begins to merge a restored stream within a second, unless the disk is full. */
const MERGE_TIMEOUT: Millis = 20_000;
const MERGE_POLL: Millis = 50;
/** The limit of a record in a backup file. */
const RECORD_BYTES_MAX = 256 * 1024 * 1024;

const reply = (what: RestoreReply): Result => ({ kind: "done", what });

class Restore {
  readonly streams: RestoredStream[] = [];
  /** The number of the latest request, and its result. */
  part = -1;
  result: Promise<Result> = Promise.resolve(reply({}));
  /** The beginning of a record. */
  pieces: Uint8Array[] = [];
  size = 0;
  /** Once the restore has failed: the reply to every request. */
  failure: Result | undefined;
  isOver = false;
  cancelTimer: Cancel | undefined;

  constructor(readonly isSystem: boolean, readonly onEnd: (() => void) | undefined) {}

  /** Deletes the streams that have not become visible. */
  async close(): Promise<void> {
    this.isOver = true;
    this.pieces = [];
    const streams = this.streams.splice(0);
    for (const { loader, load } of streams) await loader.close(load);
    if (streams.length > 0) this.onEnd?.();
  }

  /** Resolves when the request in progress has ended and the streams are deleted. */
  async fail(failure: Result): Promise<void> {
    this.failure ??= failure;
    await (this.result = this.result.catch(() => {}).then(() => this.close()).then(() => failure));
  }
}

export class StreamRestores {
  readonly #deps: RestoreDependencies;
  /** By the id that the client has chosen. */
  readonly #restores = new Map<string, Restore>();

  constructor(deps: RestoreDependencies) {
    this.#deps = deps;
  }

  async take(request: AdminRequest): Promise<Result> {
    const [id, part, record] = [request.text("restore"), request.whole("part"), request.text("record")];
    const kind = RESTORE_RECORDS.find((each) => each === record);
    if (kind === undefined) throw new BadAdminRequest(`"record" is none of ${RESTORE_RECORDS.join(", ")}`);
    const restore = this.#restores.get(id) ?? (part === 0 && kind === "head" ? this.#begin(id, request) : undefined);
    if (restore?.isSystem !== request.isSystem) return reply({ lost: true });
    if (kind === "abort") return await this.#inTime(restore.fail(reply({ lost: true })).then(() => reply({})));
    if (restore.failure !== undefined) return restore.failure;
    this.#watch(id, restore);
    if (part === restore.part + 1) {
      restore.part = part;
      restore.result = restore.result.then(() => this.#execute(restore, kind, request));
    } else if (part !== restore.part) return { kind: "elsewhere" };
    return await this.#inTime(restore.result);
  }

  abortAll(): void {
    for (const id of this.#restores.keys()) this.#forget(id);
  }

  #begin(id: string, { isSystem }: AdminRequest): Restore {
    const [ended] = [...this.#restores].find(([, { isOver }]) => isOver) ?? [];
    if (this.#restores.size >= RESTORES_MAX) {
      if (ended === undefined) throw new BadAdminRequest(`${RESTORES_MAX} restores are in progress: try again later`);
      this.#forget(ended);
    }
    const restore = new Restore(isSystem, this.#deps.restoreEnded);
    this.#restores.set(id, restore);
    return restore;
  }

  #watch(id: string, restore: Restore): void {
    const { clock } = this.#deps;
    restore.cancelTimer?.();
    restore.cancelTimer = clock.wakeAt(clock.now() + IDLE_TIMEOUT, () => this.#forget(id));
  }

  #forget(id: string): void {
    const restore = this.#restores.get(id);
    this.#restores.delete(id);
    restore?.cancelTimer?.();
    void restore?.fail(reply({ lost: true }));
  }

  async #inTime(result: Promise<Result>): Promise<Result> {
    const { clock } = this.#deps;
    const late = Promise.withResolvers<Result>();
    const cancel = clock.wakeAt(clock.now() + REPLY_WITHIN, () => late.resolve(reply({ busy: true })));
    try {
      return await Promise.race([result, late.promise]);
    } finally {
      cancel();
    }
  }

  async #execute(restore: Restore, kind: Exclude<RestoreRecord, "abort">, request: AdminRequest): Promise<Result> {
    try {
      if (restore.failure !== undefined) return restore.failure;
      if (restore.isOver) throw new BadAdminRequest("the restore has ended");
      if ((restore.size += request.bytes.length) > RECORD_BYTES_MAX) {
        throw new BadAdminRequest(`a record has more than ${RECORD_BYTES_MAX} bytes`);
      }
      restore.pieces.push(request.bytes);
      if (request.flag("more")) return reply({});
      restore.size = 0;
      return reply(await this.#takeRecord(restore, kind, joined(restore.pieces.splice(0)), request));
    } catch (error) {
      await restore.close();
      if (error instanceof NotCommitted && error.code !== "store" && error.code !== "too-large") {
        return restore.failure ??= reply({ lost: true });
      }
      if (!(error instanceof LoadRefused || error instanceof BadStreamState)) throw error;
      return restore.failure ??= { kind: "refused", text: error.message };
    }
  }

  async #takeRecord(
    restore: Restore,
    kind: Exclude<RestoreRecord, "abort">,
    bytes: Uint8Array,
    request: AdminRequest,
  ): Promise<RestoreReply> {
    const open = restore.streams.at(-1)?.isPrepared === false ? restore.streams.at(-1) : undefined;
    if (kind === "head" && open === undefined) await this.#open(restore, request.text("channel"), bytes);
    else if (kind === "finish" && open === undefined) {
      for (const { loader, load } of originsFirst(restore.streams)) {
        // An application may have created its stream again during the load.
        await loader.deleteIfNeverUsed(load.config.name);
        await loader.publish(load);
      }
      await this.#whenMerged(restore.streams);
      await restore.close();
    } else if (kind === "head" || kind === "finish" || open === undefined) {
      throw new BadAdminRequest(`a record "${kind}" is out of place`);
    } else {
      await open.take(kind, bytes);
      if (kind === "end") return { channel: open.load.channel.name, incarnation: open.load.channel.incarnation };
    }
    return {};
  }

  /** `channel` is the name in the backup, which tells the account. */
  async #open(restore: Restore, channel: string, bytes: Uint8Array): Promise<void> {
    const head = readHead(bytes, this.#deps.clock);
    const loader = (await this.#deps.loaders())(accountOfChannel(channel));
    // The client of an earlier attempt may have been killed.
    for (const other of [...this.#restores.values()]) {
      const isSame = (stream: RestoredStream) =>
        stream.loader === loader && stream.head.config.name === head.config.name;
      if (other === restore || !other.streams.some(isSame)) continue;
      await other.fail({ kind: "refused", text: `a later restore has taken over stream "${head.config.name}"` });
    }
    const config = this.#needsMerge(loader, head)
      ? { ...head.config, name: RESTORED_BROKER_STREAM, subjects: [] }
      : head.config;
    await loader.deleteIfNeverUsed(config.name);
    const load = await loader.open(config, { isTrusted: true, indexed: head.indexed });
    restore.streams.push(new RestoredStream(loader, load, head));
  }

  /** Whether MQTT clients have connected to a server that has lost the stream of the backup. */
  #needsMerge(loader: Loader, { config, state }: StreamHead): boolean {
    const created = config.name === BROKER_STREAM ? loader.creationTimeOf(BROKER_STREAM) : undefined;
    return this.#deps.servesMqtt === true && created !== undefined && String(created) !== state?.created;
  }

  async #whenMerged(streams: readonly RestoredStream[]): Promise<void> {
    const { clock } = this.#deps;
    const isPending = ({ loader }: RestoredStream) => loader.creationTimeOf(RESTORED_BROKER_STREAM) !== undefined;
    const end = clock.now() + MERGE_TIMEOUT;
    while (streams.some(isPending) && clock.now() < end) await sleep(clock, MERGE_POLL);
  }
}

/** A mirror or source that does not find its origin waits before it tries again. */
function originsFirst(streams: readonly RestoredStream[]): RestoredStream[] {
  const copies = ({ head: { config } }: RestoredStream) => Number((config.mirror ?? config.sources) !== undefined);
  return streams.toSorted((a, b) => copies(a) - copies(b));
}

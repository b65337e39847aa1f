/** Adds JetStream's data to the NATS server's pages, because the streaming server implements JetStream. */
import type { Clock } from "../ports/clock.ts";
import { jsonPage, jsonPieces, type Page, pageOfJson } from "../protocol/json/json_page.ts";
import type { Awaitable } from "../protocol/units.ts";
import type { StreamingServer } from "../server/mod.ts";
import type { Nats } from "./registry.ts";
import { Pauses } from "../ports/time_slices.ts";

export interface PageSources {
  readonly nats: Nats | undefined;
  readonly server: Pick<StreamingServer, "jetstream" | "leader"> | undefined;
  /** The store directory; empty without a file store. */
  readonly folder: string;
  readonly clock: Clock;
}

type JetStreamView = NonNullable<StreamingServer["jetstream"]>;
type Content = Record<string, unknown>;

interface PageRequest {
  readonly query: URLSearchParams;
  readonly jetstream: JetStreamView;
  readonly folder: string;
  /** The name by which tools identify this server. */
  serverName(): string;
}

/** The functions that extend the NATS server's responses, by path. */
const FILLED = new Map<string, (content: Content, request: PageRequest) => Awaitable<Content>>([
  ["/varz", fillServer],
  ["/accountz", fillAccount],
  ["/jsz", fillAll],
]);

/** Returns the page at `path`. `below` is that path without the base path. */
export function natsPage(
  path: string,
  below: string,
  query: URLSearchParams,
  from: PageSources,
): Awaitable<Page | undefined> {
  const { nats, server, folder } = from;
  const pieces = nats?.pagePieces?.(path, query);
  if (pieces !== undefined) return pageOfPieces(pieces, query.get("callback"), from.clock);
  const fill = FILLED.get(below);
  const jetstream = server?.jetstream;
  if (fill === undefined || jetstream === undefined) return nats?.page(path, query);
  const plain = new URLSearchParams(query);
  plain.delete("callback");
  const page = nats?.page(path, plain);
  if (page?.status !== 200) return page;
  // The NATS server has validated the parameters.
  if (below === "/jsz" && isOn(query, "leader-only") && server!.leader !== "here") {
    return { status: 400, headers: { "Content-Type": "text/plain; charset=utf-8" }, body: "not leader" };
  }
  const serverName = () => {
    const server = nats!.page(path.replace(/jsz$/, "varz"), new URLSearchParams());
    return (JSON.parse(server!.body) as { server_name: string }).server_name;
  };
  const request = { query, jetstream, folder, serverName };
  const filled = Promise.resolve(fill(JSON.parse(page.body), request));
  return filled.then((content) => pageOfPieces(jsonPieces(content, LONG_LISTS), query.get("callback"), from.clock));
}

/** The lists of `/jsz` that can take many megabytes. */
const LONG_LISTS = new Set(["account_details", "stream_detail", "consumer_detail", "sources"]);
/** A part of a page ends with the piece that reaches this many characters. */
const PART_LENGTH = 500_000;

/** Serializes a page in slices. */
export async function pageOfPieces(pieces: Iterable<string>, callback: string | null, clock: Clock): Promise<Page> {
  const pauses = new Pauses(clock);
  const parts: string[] = [];
  let part = "";
  for (const piece of pieces) {
    if (part.length >= PART_LENGTH) {
      parts.push(part);
      part = "";
    }
    part += piece;
    if (pauses.isDue) await pauses.pause();
  }
  parts.push(part);
  const body = parts.reduce((text, each) => text + each);
  const page = pageOfJson(body, callback);
  return parts.length === 1 || callback ? page : { ...page, parts };
}

/**
 * The response to `/healthz` when it names an account, stream or consumer that does not exist, with nats-server's texts.
 * Returns `undefined` otherwise.
 */
export function assetHealthPage(
  query: URLSearchParams,
  jetstream: JetStreamView | undefined,
): Page | undefined {
  // Requests through the system account name the account as `acc`.
  const account = query.get("account") ?? query.get("acc") ?? "";
  const stream = query.get("stream") ?? "";
  const consumer = query.get("consumer") ?? "";
  const failure = (code: 400 | 404, type: string, error: string, names: object = {}) => {
    const content = isOn(query, "details")
      ? { status: "error", status_code: code, errors: [{ type, ...names, error }] }
      : { status: code === 400 ? "error" : "unavailable", status_code: code, error };
    return jsonPage(content, query.get("callback"), "", code);
  };
  if (account === "" && stream !== "") {
    return failure(400, "BAD_REQUEST", '"account" must not be empty when checking stream health');
  }
  if (stream === "" && consumer !== "") {
    return failure(400, "BAD_REQUEST", '"stream" must not be empty when checking consumer health');
  }
  const isShallow = ["js-server-only", "js-enabled-only", "js-enabled"].some((name) => isOn(query, name));
  if (jetstream === undefined || account === "" || isShallow) return undefined;
  const quoted = JSON.stringify;
  if (!jetstream.isEnabled(account)) {
    return failure(404, "ACCOUNT", `JetStream account ${quoted(account)} not found`, { account });
  }
  const place = `on account ${quoted(account)}`;
  if (stream !== "" && !jetstream.inspector.hasStream(account, stream)) {
    return failure(404, "STREAM", `JetStream stream ${quoted(stream)} not found ${place}`, { account, stream });
  }
  if (consumer !== "" && !jetstream.inspector.hasConsumer(account, stream, consumer)) {
    const error = `JetStream consumer ${quoted(consumer)} not found for stream ${quoted(stream)} ${place}`;
    return failure(404, "CONSUMER", error, { account, stream, consumer });
  }
}

function isOn(query: URLSearchParams, name: string): boolean {
  return /^[1tT]/.test(query.get(name) ?? "");
}

/** nats-server's default for `limit`. */
const ACCOUNTS_PER_PAGE = 1024;
const TOTALS_ONLY = { accounts: false, streams: false, consumers: false, config: false };

async function fillServer(content: Content, { jetstream, folder }: PageRequest): Promise<Content> {
  const { config, limits, memory, storage, reserved_memory, reserved_storage, accounts, ha_assets, api, meta_cluster } =
    await jetstream.page(TOTALS_ONLY) as Content;
  const stats = { memory, storage, reserved_memory, reserved_storage, accounts, ha_assets, api };
  const meta = meta_cluster === undefined ? {} : { meta: meta_cluster };
  return { ...content, jetstream: { config: withStoreDir(config, folder), stats, ...meta, limits } };
}

function fillAccount(content: Content, { jetstream }: PageRequest): Content {
  const detail = content["account_detail"] as Content | undefined;
  if (detail === undefined) return content;
  return {
    ...content,
    account_detail: { ...detail, jetstream_enabled: jetstream.isEnabled(String(detail["account_name"])) },
  };
}

async function fillAll({ server_id, now }: Content, request: PageRequest): Promise<Content> {
  const { query, jetstream, folder } = request;
  const account = query.get("acc") ?? "";
  const report = await jetstream.page({
    ...(account === "" ? {} : { account }),
    offset: Math.max(0, Number(query.get("offset")) || 0),
    limit: Math.max(0, Number(query.get("limit"))) || ACCOUNTS_PER_PAGE,
    accounts: isOn(query, "accounts"),
    streams: isOn(query, "streams"),
    consumers: isOn(query, "consumers"),
    config: isOn(query, "config"),
    raft: isOn(query, "raft"),
    streamLeaderOnly: isOn(query, "stream-leader-only"),
  }) as Content;
  const details = report["account_details"] as { stream_detail?: Content[] }[] | undefined;
  // A standalone server is the leader of its streams.
  let standalone: object | undefined;
  for (const stream of details?.flatMap(({ stream_detail: streams = [] }) => streams) ?? []) {
    stream["cluster"] ??= standalone ??= { leader: request.serverName() };
  }
  return { server_id, now, ...report, config: withStoreDir(report["config"], folder) };
}

function withStoreDir(config: unknown, folder: string): object {
  return { ...config as object, ...(folder === "" ? {} : { store_dir: folder }) };
}

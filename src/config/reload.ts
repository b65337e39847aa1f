/** Configuration reload: which options change, which cannot, and what is logged. */
import { checkValues } from "./start_checks.ts";
import { type CommandLineIo, RELOAD_WITHOUT_FILE } from "./command_line.ts";
import { defaultOptions, mqttDefaults } from "./defaults.ts";
import { effectiveOptions, withStoreOf } from "./effective_options.ts";
import { ConfigError, millisText } from "./language/mod.ts";
import { parseFlags } from "./flags.ts";
import type { NatsOptions } from "./nats_options.ts";
import type { Options } from "./options.ts";
import { fnv1a } from "../protocol/bytes/text.ts";
import { getField, OPTION_ROWS, type OptionRow } from "./rows/mod.ts";
import { same } from "./same.ts";
import { parseOptionsWithFiles } from "./with_files.ts";

/** The outcome of comparing the options in use with those read again. */
export type ReloadResult = ReloadApplied | ReloadRefused;

/** The caller adopts `options`, and logs `lines` as notices and then `Reloaded server configuration`. */
export interface ReloadApplied {
  readonly kind: "applied";
  /** The options to use from now on. Of the streaming options only the credentials, and JetStream's store, are new. */
  readonly options: Options;
  /** Whether an option of the server's log has changed. */
  readonly reopensLog: boolean;
  /** Without level, e.g. `Reloaded: max_payload = 2097152`. */
  readonly lines: readonly string[];
  /** Warnings about streaming options that changed in the file but are not reloaded. */
  readonly warnings: readonly string[];
}

/** Nothing changes; log `line` as an error. */
export interface ReloadRefused {
  readonly kind: "refused";
  readonly line: string;
}

/**
 * Reads files and flags again and compares them with the options in use. `args` are those that the process was started
 * with. Warnings of the files are not fatal here.
 */
export function reloadOptions(args: readonly string[], before: Options, io: CommandLineIo): ReloadResult {
  const { configFile, streamingConfigFile } = before.process;
  if (configFile === "" && streamingConfigFile === "") return { kind: "refused", line: RELOAD_WITHOUT_FILE };
  const flags = parseFlags(args);
  if ("mistake" in flags) return { kind: "refused", line: `STREAM: Reload: ${flags.mistake}` };
  const parsed = { options: defaultOptions(), warnings: [], stderr: "", lenient: true };
  try {
    parseOptionsWithFiles(flags, io, parsed);
  } catch (cause) {
    if (!(cause instanceof ConfigError)) throw cause;
    return { kind: "refused", line: `STREAM: Reload: ${cause.message.trimEnd()}` };
  }
  const after = effectiveOptions(parsed.options, io.env);
  const typo = newSecurityError(before, after);
  if (typo !== undefined) return { kind: "refused", line: `STREAM: Reload: ${typo}` };
  // The store has erased the key from the options in use.
  const refusal = checkValues(
    { ...before, streaming: { ...before.streaming, encrypt: false }, nats: after.nats },
    io.stores,
  );
  if (refusal === undefined) return diffForReload(before, after);
  return { kind: "refused", line: `STREAM: Reload: ${refusal.hint ?? refusal.line}` };
}

/**
 * A typo must not disable the security of a running server. An error that the server started with does not block
 * reloads.
 */
function newSecurityError({ process: before }: Options, { process: after }: Options): string | undefined {
  const withoutPlace = (line: string) => line.replace(/:\d+:\d+: /, "");
  const known = new Set(before.securityErrors?.map(withoutPlace));
  return after.securityErrors?.find((line) => !known.has(withoutPlace(line)));
}

/** Compares effective options. `after` may come from a file with any content that parses. */
export function diffForReload(before: Options, after: Options): ReloadResult {
  const changed = OPTION_ROWS.filter(({ field, reload }) =>
    field !== undefined && reload !== undefined && !same(getField(before, field), getField(after, field))
  );
  const fixed = fixedOption(changed, before, after);
  if (fixed !== undefined) return fixed;
  const { noAuthUser: guest } = before.nats;
  const isGuestGone = after.nats.noAuthUser === "" && !after.nats.users.some(({ user }) => user === guest);
  if (guest !== after.nats.noAuthUser && !isGuestGone) return refused("NoAuthUser", guest, after.nats.noAuthUser);
  if (!same(before.nats.defaultDomains ?? [], after.nats.defaultDomains ?? [])) {
    const text = ({ nats }: Options) => nats.defaultDomains?.map(({ account, domain }) => `${account}:${domain}`) ?? [];
    return refused("JsAccDefaultDomain", text(before), text(after));
  }
  const callouts = [before, after].map(({ nats }) => JSON.stringify(nats.authCallout ?? null));
  if (callouts[0] !== callouts[1]) return refused("AuthCallout", callouts[0], callouts[1]);
  const cluster = fixedCluster(before.nats, after.nats);
  if (cluster !== undefined) return cluster;
  const listener = fixedListener("websocket", before.nats.webSocket, after.nats.webSocket) ??
    fixedListener("mqtt", before.nats.mqtt ?? mqttDefaults(), after.nats.mqtt ?? mqttDefaults());
  if (listener !== undefined) return listener;
  const [oldTls, newTls] = [before, after].map(({ nats }) => Object.values(nats.mqtt?.tlsListen ?? {}).join(":"));
  if (oldTls !== newTls) return refused("mqtt tls_listen", oldTls, newTls);
  const leafNodes = fixedListener("leafnodes", before.nats.leafNodes, after.nats.leafNodes);
  if (leafNodes !== undefined) return leafNodes;
  const texts = [...changed.map((row) => appliedText(row, after)), ...changedBlocks(before.nats, after.nats)];
  const lines = ["authorization users", "accounts", ...texts].map((text) => `Reloaded: ${text}`);
  if (before.nats.tls?.timeout !== after.nats.tls?.timeout) {
    lines.push(`Reloaded: tls timeout = ${after.nats.tls?.timeout ?? 2}`);
  }
  const nats = { ...after.nats };
  if (nats.zeroConnections !== undefined) nats.zeroConnections = before.nats.zeroConnections ?? "refuse";
  if (nats.zeroConnections === "refuse") lines.push("Reloaded: max_connections = 0, which refuses all clients");
  const kept = { ...before.streaming, ...credentials(after) };
  const streaming = after.nats.jetstream && !before.nats.jetstream ? withStoreOf(after.streaming, kept) : kept;
  return {
    kind: "applied",
    options: { ...after, nats, streaming },
    reopensLog: changed.some(({ reload }) => reload === "reopens log"),
    lines,
    warnings: [...streamingWarnings({ ...before, streaming }, after), ...jetStreamWarnings(before.nats, after.nats)],
  };
}

/** The server's own connections must be able to log in with the new configuration. */
function credentials({ streaming }: Options): Partial<Options["streaming"]> {
  const { username, password, token, previousAccount } = streaming;
  return { username, password, token, previousAccount };
}

function refused(name: string, old: unknown, now: unknown): ReloadRefused {
  const line = `STREAM: Reload: config reload not supported for ${name}: old=${shown(old)}, new=${shown(now)}`;
  return { kind: "refused", line };
}

/** Host and port of the routing cannot change; the rest of the block can. */
function fixedCluster(before: NatsOptions, after: NatsOptions): ReloadRefused | undefined {
  const { cluster: old } = before;
  const { cluster: now } = after;
  if (old.host !== now.host) return refused("cluster host", old.host, now.host);
  return old.port === now.port ? undefined : refused("cluster port", old.port, now.port);
}

/** A listener's address and whether it uses TLS cannot change; the rest of its block can. */
function fixedListener<Block extends Pick<NatsOptions["webSocket"], "host" | "port" | "tls">>(
  name: string,
  old: Block,
  now: Block,
): ReloadRefused | undefined {
  if (old.port !== now.port) return refused(`${name} port`, old.port, now.port);
  if (old.host !== now.host) return refused(`${name} host`, old.host, now.host);
  const [was, is] = [old.tls !== undefined, now.tls !== undefined];
  return was === is ? undefined : refused(`${name} tls`, was, is);
}

/** Refuses the first of the changed options whose row says so. The monitoring host has no row of its own. */
function fixedOption(changed: readonly OptionRow[], before: Options, after: Options): ReloadRefused | undefined {
  for (const row of changed) {
    const { reload } = row;
    if (typeof reload !== "object" || !("refusedAs" in reload)) continue;
    const [old, now] = [before, after].map((options) => valueText(row, options))
      .map((text) => reload.hidesDefault && text === row.default ? "" : text);
    return refused(reload.refusedAs, old, now);
  }
  const [old, now] = [before.nats.httpHost, after.nats.httpHost];
  return old === now ? undefined : refused("HTTPHost", old, now);
}

function appliedText(row: OptionRow, options: Options): string {
  const { reload, keys = [] } = row;
  if (typeof reload === "object" && "appliedAs" in reload) return reload.appliedAs;
  return `${keys[0]} = ${valueText(row, options)}`;
}

function valueText({ field, kind }: OptionRow, options: Options): string {
  const value = field && getField(options, field);
  return kind === "duration" ? millisText(Number(value)) : shown(value);
}

/** Names the changes that no single row describes: those of whole blocks, and of values that several keys set. */
function changedBlocks(before: NatsOptions, after: NatsOptions): string[] {
  const texts: readonly [field: keyof NatsOptions, text: string][] = [
    ["tls", `tls = ${after.tls === undefined ? "disabled" : "enabled"}`],
    ["authTimeout", `authorization timeout = ${after.authTimeout}`],
    ["nkeys", "authorization nkey users"],
    ["jetstreamLimits", "max_file_store and max_memory_store"],
    ["cluster", "cluster"],
    ["webSocket", "websocket"],
    ["mqtt", "mqtt"],
    ["leafNodes", "leafnodes"],
  ];
  return texts.filter(([field]) => !same(before[field], after[field])).map(([, text]) => text);
}

function streamingWarnings(before: Options, after: Options): string[] {
  const names = Object.keys(before.streaming) as (keyof Options["streaming"])[];
  return names.flatMap((name) => {
    if (same(before.streaming[name], after.streaming[name]) || name in credentials(after)) return [];
    const { erasedKeyChecksum } = before.streaming;
    if (name === "erasedKeyChecksum") return [];
    if (name === "encryptionKey" && erasedKeyChecksum === fnv1a(after.streaming.encryptionKey ?? "")) return [];
    return [`STREAM: Reload: the change of the streaming options (${name}) takes effect with the next start`];
  });
}

function jetStreamWarnings(before: NatsOptions, after: NatsOptions): string[] {
  return [
    ...same(before.jetstreamServerLimits, after.jetstreamServerLimits) ? [] : ["limits block"],
    ...(before.jetstreamStrict ?? true) === (after.jetstreamStrict ?? true) ? [] : ["strict setting"],
    ...before.jetstreamPreviousKey === after.jetstreamPreviousKey ? [] : ["prev_key"],
  ].map((what) => `STREAM: Reload: the change of JetStream's ${what} takes effect with the next start`);
}

function shown(value: unknown): string {
  if (Array.isArray(value)) return `[${value.join(" ")}]`;
  return String(value);
}

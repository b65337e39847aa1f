/**
 * Carries out an import on the server that commits. A stream is either whole or absent, so an import that was interrupted
 * continues with the first absent stream.
 */
import { CorruptFile } from "../nats_store/mod.ts";
import { FileFailed } from "../../ports/files.ts";
import type { Log } from "../../ports/log.ts";
import type { LoadedMessage, LoadedStream, StreamConfig } from "../../protocol/jetstream/mod.ts";
import { formatBytes } from "../../protocol/measures.ts";
import type { Source } from "./inventory.ts";
import { type ExistingData, type Plan, planImport, type PlannedStream } from "./plan.ts";
import type { Progress } from "./progress.ts";

/** The server that receives the streams. */
export interface ImportTarget {
  existing(): Promise<ExistingData>;
  /** Whether clients of this account can use JetStream. */
  serves(account: string): boolean;
  /** Returns why the stream cannot be created. Changes nothing. */
  refusalOf(account: string, config: StreamConfig): string | undefined;
  /** Returns the reason for a refusal. Rejects with NotCommitted, or with what reading the messages throws. */
  load(account: string, stream: LoadedStream): Promise<string | undefined>;
}

export interface RunDependencies {
  readonly target: ImportTarget;
  readonly progress: Progress;
  readonly log: Pick<Log, "notice" | "warn">;
}

const STOPPED = "the import of nats-server's streams has stopped, and their directory is unchanged";
const PROBLEMS_SHOWN = 20;
/** nats-server's size of a message, beyond its subject, headers and payload. */
const RECORD_OVERHEAD = 30;
const PROGRESS_STEP = 1024 * 1024;

/** The import cannot go on until the operator has acted. The message says how. */
export class ImportStopped extends Error {
  override readonly name = "ImportStopped";
  constructor(problems: readonly string[], options?: ErrorOptions) {
    const more = problems.length > PROBLEMS_SHOWN
      ? [`${problems.length - PROBLEMS_SHOWN} more, which "inspect" lists`]
      : [];
    const lines = [...problems.slice(0, PROBLEMS_SHOWN), ...more];
    const list = lines.length === 1 ? lines[0] : lines.map((line, i) => `(${i + 1}) ${line}`).join(". ");
    super(`${STOPPED}: ${list}. To start without the import, add -js_import off`, options);
  }
}

/** Throws ImportStopped if the plan has problems. */
export function checkPlan({ problems }: Pick<Plan, "problems">): void {
  if (problems.length > 0) throw new ImportStopped(problems);
}

/** Rejects with ImportStopped, with NotCommitted, or with what a source throws. */
export async function runImport(sources: readonly Source[], deps: RunDependencies): Promise<void> {
  const { target, progress, log } = deps;
  const inventories = await Promise.all(sources.map((source) => source.inventory()));
  const plan = planImport(inventories, await target.existing());
  checkPlan(plan);
  const missing = plan.streams.filter(({ isImported }) => !isImported);
  checkPlan({ problems: missing.flatMap((each) => refusalText(each, target.refusalOf(each.account, each.config))) });
  for (const warning of plan.warnings) log.warn(`JetStream import: ${warning}`);
  for (const account of new Set(plan.streams.map(({ account }) => account))) {
    if (target.serves(account)) continue;
    log.warn(`JetStream import: clients see the streams of account ${JSON.stringify(account)} once it has JetStream`);
  }
  const bytes = missing.reduce((sum, { content }) => sum + content.bytes, 0);
  const earlier = plan.streams.length - missing.length;
  log.notice(
    `JetStream import: loading ${missing.length} streams with ${formatBytes(bytes)}` +
      (earlier > 0 ? `; ${earlier} were loaded before` : ""),
  );
  progress.begin("loaded", bytes);
  for (const stream of missing) {
    await load(
      stream,
      sources[inventories.findIndex(({ node }) => node === stream.node)]!,
      deps,
    );
  }
}

async function load(stream: PlannedStream, source: Source, { target, progress, log }: RunDependencies): Promise<void> {
  const { account, label, consumers, content, node } = stream;
  const { config, created, first, last, lastTimestamp, count, sources } = content;
  try {
    const messages = counted(source.messages(stream), progress);
    const refusal = await target.load(account, {
      config,
      created,
      first,
      last,
      lastTimestamp,
      messages,
      consumers,
      sources,
    });
    checkPlan({ problems: refusalText(stream, refusal) });
  } catch (cause) {
    if (!(cause instanceof CorruptFile || cause instanceof FileFailed)) throw cause;
    throw new ImportStopped([`${label}: ${stream.path}: ${cause.message}. Make sure that nats-server is stopped`], {
      cause,
    });
  }
  const origin = node === "" ? "" : `, from node ${node}`;
  log.notice(
    `JetStream import: ${label} has ${count} messages up to ${last} and ${consumers.length} consumers${origin}`,
  );
}

function refusalText({ label }: PlannedStream, refusal: string | undefined): string[] {
  return refusal === undefined ? [] : [`${label}: ${refusal}. Correct that, or leave it out with -js_import_skip`];
}

/** Local messages stay synchronous, because a promise for each would cost more than the message. */
function counted(messages: LoadedStream["messages"], progress: Progress): LoadedStream["messages"] {
  let bytes = 0;
  const count = (message: LoadedMessage) => {
    bytes += RECORD_OVERHEAD + message.subject.length + message.headers.length + message.payload.length;
    if (bytes < PROGRESS_STEP) return message;
    progress.add(bytes);
    bytes = 0;
    return message;
  };
  if (Symbol.asyncIterator in messages) {
    return (async function* () {
      for await (const message of messages) yield count(message);
      progress.add(bytes);
    })();
  }
  return (function* () {
    for (const message of messages) yield count(message);
    progress.add(bytes);
  })();
}

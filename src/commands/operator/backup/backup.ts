/** `backup`: writes a point-in-time copy of a running server's channels to a file. */
import type { CopiedPiece } from "../../../protocol/administration.ts";
import { formatBytes } from "../../../protocol/measures.ts";
import { CommandFailed } from "../../command.ts";
import { NO_REPLY } from "../admin_client.ts";
import { Copying, type Item, type Totals } from "./backup_copying.ts";
import { checkChoice, choiceOf } from "../channel_choice.ts";
import type { Target } from "./copy_places.ts";
import { type Invocation, singleCommand } from "../operator_command.ts";
import { shown } from "../table.ts";

/** A leader change or a purge can remove messages before they are copied. The backup then begins again. */
const ATTEMPTS = 4;
/** The exit code if the backup lacks messages. */
const INCOMPLETE = 3;
const OTHER_ACCOUNTS = "the streams of other accounts are not in the backup: log in to the system account to include " +
  'them, or say --channels ">" to back up this account only';

export const backup = singleCommand({
  name: "backup",
  usage: "<file> [--channels <names>] [--fast]",
  summary: "Back up a running server's channels, streams and subscriptions to a new file, or to standard output with -",
  details: [
    "  --channels a,b.*  Only these channels: comma-separated names or patterns",
    "  --fast            Do not throttle; this can delay publishers",
    "If messages are unreadable, or every attempt misses some, the backup contains all others and the exit code is 3.",
    "It is also 3 if streams of other accounts are omitted; log in to the system account to include them.",
  ],
  options: { channels: "value", fast: "flag" },
  words: [1, 1],
  async run(call) {
    const path = call.words[0]!;
    const { totals, problems } = await write(call, call.target(path));
    const told = `copied: ${totals.channels} channels, ${totals.messages} messages, ${formatBytes(totals.bytes)}`;
    if (path === "-") call.report(`${told}\n`);
    else call.tell(totals, told);
    const last = problems.pop();
    for (const problem of problems) call.report(`${problem}\n`);
    if (last !== undefined) throw new CommandFailed(last, false, INCOMPLETE);
  },
});

/** A stream whose index the server has not rebuilt. */
type Unread = { readonly kind: "unread"; readonly name: string };

interface Described {
  readonly items: readonly (Item | Unread | CopiedPiece)[];
  readonly omits_accounts?: true;
  /** The id under which the server keeps the messages of this instant. */
  readonly snapshot?: string;
}

function wholeItems(items: Described["items"]): (Item | Unread)[] {
  let text = "";
  return items.flatMap((item) => {
    if (item.kind !== "piece") return [item];
    text += item.text;
    if (item.more) return [];
    const whole = JSON.parse(text) as Item;
    text = "";
    return [whole];
  });
}

function unread(channel: string): string {
  return `the stream in channel ${
    shown(channel)
  } is not in the backup, because the server has not read it: start it with -js, or with more memory if the stream is offline`;
}

interface Written {
  readonly totals: Totals;
  /** What the backup lacks. */
  readonly problems: string[];
}

async function write(call: Invocation, target: Target): Promise<Written> {
  try {
    for (let number = 1;; number++) {
      const written = await attempt(call, target, number);
      if (written !== undefined) {
        target.finish();
        return written;
      }
      target.rewind();
    }
  } catch (error) {
    target.abandon();
    throw error;
  }
}

/** Returns `undefined` if another attempt has to follow. */
async function attempt(call: Invocation, target: Target, number: number): Promise<Written | undefined> {
  const channels = choiceOf(call.option("channels"));
  const responses = await Promise.race([
    call.admin.askAll<Described>("backup.state", { channels, exact: true }, channels),
    call.interruption(),
  ]);
  // Only a server without partitioning has streams.
  const snapshot = responses.find((response) => response.snapshot !== undefined)?.snapshot;
  const all = wholeItems(responses.flatMap((response) => response.items));
  let isAnswered = true;
  try {
    checkChoice(channels, all.flatMap((item) => item.kind === "subscription" ? [] : [item.name]));
    const items = all.filter((item) => item.kind !== "unread");
    const copying = new Copying(call, (bytes) => target.write(bytes), {
      items: number === 1 ? items : shortestFirst(items),
      snapshot,
      // A longer copy is more likely to miss messages again.
      isThrottled: number === 1 && call.option("fast") === undefined,
      isLast: number === ATTEMPTS,
    });
    const totals = await Promise.race([copying.run(), call.interruption()]);
    if (totals === undefined) return void call.report(`${copying.omissions[0]}: beginning again\n`);
    const problems = [
      ...responses.some((response) => response.omits_accounts === true) ? [OTHER_ACCOUNTS] : [],
      ...all.flatMap((item) => item.kind === "unread" ? [unread(item.name)] : []),
      ...copying.omissions.map((text) => `${text}, so current values may be missing: repeat the backup`),
      ...copying.lost === 0 ? [] : [lostText(copying.lost)],
    ];
    return { totals, problems };
  } catch (error) {
    isAnswered = !(error instanceof CommandFailed && error.code === NO_REPLY);
    throw error;
  } finally {
    if (snapshot !== undefined && isAnswered) await release(call, snapshot);
  }
}

/** New messages replace those of a short channel soonest. Each channel keeps the subscriptions that follow it. */
function shortestFirst(items: readonly Item[]): Item[] {
  const channels: { readonly length: number; readonly items: Item[] }[] = [];
  for (const item of items) {
    if (item.kind === "channel") channels.push({ length: item.last_seq - item.first_seq, items: [] });
    channels.at(-1)?.items.push(item);
  }
  return channels.sort((a, b) => a.length - b.length).flatMap((channel) => channel.items);
}

function lostText(count: number): string {
  return `${
    count === 1 ? "1 message is" : `${count} messages are`
  } lost, and empty in the backup; all others are in it`;
}

async function release(call: Invocation, snapshot: string): Promise<void> {
  try {
    await call.admin.ask("backup.release", { snapshot });
  } catch (error) {
    // The server releases the snapshot after a minute anyway.
    if (!(error instanceof CommandFailed)) throw error;
  }
}

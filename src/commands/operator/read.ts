/** `read`: subscribes to a channel and prints its messages. */
import { type MsgWithHeaders, StartPosition } from "../../protocol/messages/client_messages.ts";
import { type Millis, nanosFromMillis } from "../../protocol/units.ts";
import { jsonOf } from "../../protocol/json/message_json.ts";
import { CommandFailed, type CommandIo } from "../command.ts";
import { clientCommand, clientIdOf } from "./client_command.ts";
import { countOf, durationOf, sequenceOf } from "./operator_command.ts";
import { type Reading, StreamingReader } from "./streaming_reader.ts";

/** The conventional exit code after SIGINT. */
const INTERRUPTED = 130;
const STARTS = ["all", "last", "new", "sequence", "since"];

export const read = clientCommand({
  name: "read",
  usage: "<channel> [--all | --last | --new | --sequence <number> | --since <duration>]",
  summary: "Subscribe to a channel and print one message per line",
  details: [
    "  --all, --last, --new, --sequence <number>, --since <duration>",
    "                    Start position: the oldest message, the newest, the next one published (default),",
    "                    this sequence, or the first message within this duration, e.g. 10m",
    "  --durable <name>  Use a durable subscription, and resume where it left off",
    "  --group <name>    Join this queue group",
    "  --count <number>  Exit after this many messages",
    "  --timeout <duration>",
    "                    Exit after this long without a message; with --count that is an error",
  ],
  options: {
    ...{ "all": "flag", "last": "flag", "new": "flag", "sequence": "value", "since": "value" },
    ...{ "durable": "value", "group": "value", "count": "value", "timeout": "value" },
  },
  words: [1, 1],
  async run({ words: [channel], given, options }, io) {
    const count = given.has("count") ? countOf(given.get("count")!) : Infinity;
    const timeout = given.has("timeout") ? durationOf(given.get("timeout")!) : Infinity;
    const reading = { channel: channel!, most: count, ...namesOf(given), ...startOf(given) };
    const system = io.systemWith(io.files);
    // A durable belongs to a client ID, so that ID must be the same on every run.
    const clientId = reading.durableName === "" || given.has("client")
      ? clientIdOf(given, "read", system)
      : `read-${reading.durableName.replaceAll(/[^\w-]/g, "_")}`;
    const reader = await StreamingReader.connect(options, system, clientId);
    let isInterrupted = false;
    io.interrupted().then(() => {
      isInterrupted = true;
      reader.stop();
    });
    try {
      await reader.subscribe(reading);
      const got = await printAll(reader, { count, timeout, json: given.has("json") }, io);
      if (got >= count || count === Infinity) return 0;
      if (isInterrupted) return INTERRUPTED;
      throw new CommandFailed(`only ${got} of ${count} messages came within ${given.get("timeout")}`);
    } finally {
      await reader.close();
    }
  },
});

function namesOf(given: ReadonlyMap<string, string>): Pick<Reading, "durableName" | "queueGroup"> {
  return { durableName: given.get("durable") ?? "", queueGroup: given.get("group") ?? "" };
}

/** Throws CommandFailed. */
function startOf(given: ReadonlyMap<string, string>): Pick<Reading, "startPosition"> {
  const asked = STARTS.filter((name) => given.has(name));
  if (asked.length > 1) throw new CommandFailed(`--${asked.join(" and --")}: say one place to begin`, true);
  const [start = "new"] = asked;
  switch (start) {
    case "all":
      return { startPosition: StartPosition.first };
    case "last":
      return { startPosition: StartPosition.lastReceived };
    case "sequence": {
      const sequence = { startSequence: sequenceOf(given.get("sequence")!) };
      return { startPosition: StartPosition.sequence, ...sequence };
    }
    case "since": {
      const age = { startTimeDelta: nanosFromMillis(durationOf(given.get("since")!)) };
      return { startPosition: StartPosition.timeDelta, ...age };
    }
    default:
      return { startPosition: StartPosition.newOnly };
  }
}

interface Wanted {
  readonly count: number;
  /** How long to wait for a message. */
  readonly timeout: Millis;
  readonly json: boolean;
}

/** Returns the number of messages printed, or `count` if the output was closed. */
async function printAll(reader: StreamingReader, { count, timeout, json }: Wanted, io: CommandIo): Promise<number> {
  let printed = 0;
  for (; printed < count; printed++) {
    const message = await reader.next(timeout);
    if (message === undefined) break;
    try {
      io.write(json ? jsonLineOf(message) : textLineOf(message));
    } catch {
      // The reader has closed the pipe.
      return count;
    }
    reader.acknowledge(message);
  }
  return printed;
}

function textLineOf({ data }: MsgWithHeaders): Uint8Array {
  const line = new Uint8Array(data.length + 1);
  line.set(data);
  line[data.length] = 0x0a;
  return line;
}

function jsonLineOf(message: MsgWithHeaders): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify(jsonOf(message))}\n`);
}

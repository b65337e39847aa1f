/** `pub`: publishes messages from the command line, files or standard input. */
import type { Clock } from "../../ports/clock.ts";
import { joined } from "../../protocol/bytes/bytes.ts";
import type { Millis } from "../../protocol/units.ts";
import { CommandFailed, type CommandIo } from "../command.ts";
import { clientCommand, clientIdOf } from "./client_command.ts";
import { StreamingPublisher } from "./streaming_publisher.ts";
import { shown } from "./table.ts";

/** The maximum number of messages in flight. They arrive in order. */
const WINDOW = 256;
const REPORT_INTERVAL: Millis = 2_000;
const FILE_PIECE = 1024 * 1024;
const LINE_END = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export const pub = clientCommand({
  name: "pub",
  usage: "<channel> [<message> …] [--files] [--lines]",
  summary: "Publish the arguments, or else standard input, to a channel",
  details: [
    "  --files           Treat the arguments as file names; each file is one message",
    "  --lines           Publish each line of the input as one message",
  ],
  options: { files: "flag", lines: "flag" },
  words: [1, Infinity],
  async run({ words: [channel, ...messages], given, options }, io) {
    // The channel name becomes part of a subject.
    if (/\s/.test(channel!)) throw new CommandFailed(`no message can be published to ${JSON.stringify(channel)}`, true);
    if (given.has("files") && messages.length === 0) throw new CommandFailed("which files? Name them", true);
    const system = io.systemWith(io.files);
    const publisher = await StreamingPublisher.connect(options, system, clientIdOf(given, "pub", system));
    try {
      const sending = new Sending(publisher, channel!, io, system.clock);
      for await (const data of messagesOf(messages, given, io)) await sending.add(data);
      const count = await sending.end();
      const told = `${count} ${count === 1 ? "message is" : "messages are"} stored in channel ${shown(channel!)}`;
      io.print(given.has("json") ? `${JSON.stringify({ channel, published: count })}\n` : `${told}\n`);
    } finally {
      await publisher.close();
    }
    return 0;
  },
});

/** Publishes with a window of messages in flight, and stops at the first failure. */
class Sending {
  readonly #publisher: StreamingPublisher;
  readonly #channel: string;
  readonly #io: CommandIo;
  readonly #clock: Clock;
  readonly #inFlight: Promise<void>[] = [];
  #stored = 0;
  #toldAt: Millis;

  constructor(publisher: StreamingPublisher, channel: string, io: CommandIo, clock: Clock) {
    this.#publisher = publisher;
    this.#channel = channel;
    this.#io = io;
    this.#clock = clock;
    this.#toldAt = clock.now();
  }

  /** Rejects with CommandFailed if an earlier message was refused. */
  async add(data: Uint8Array): Promise<void> {
    const publishing = this.#publisher.publish(this.#channel, data);
    // The failure is handled when the message reaches the head of the window.
    publishing.catch(() => {});
    this.#inFlight.push(publishing);
    if (this.#inFlight.length >= WINDOW) await this.#oldest();
  }

  async #oldest(): Promise<void> {
    try {
      await this.#inFlight.shift();
    } catch (error) {
      this.#io.printError(`message ${this.#stored + 1} is refused; ${this.#stored} before it are stored\n`);
      throw error;
    }
    this.#stored++;
    if (this.#clock.now() - this.#toldAt < REPORT_INTERVAL) return;
    this.#toldAt = this.#clock.now();
    this.#io.printError(`${this.#stored} messages\n`);
  }

  /** Waits for all acks and returns the number of messages. */
  async end(): Promise<number> {
    while (this.#inFlight.length > 0) await this.#oldest();
    return this.#stored;
  }
}

async function* messagesOf(
  words: readonly string[],
  given: ReadonlyMap<string, string>,
  io: CommandIo,
): AsyncIterable<Uint8Array> {
  const split = given.has("lines") ? linesOf : wholeOf;
  if (words.length === 0) yield* split(io.input());
  for (const word of words) yield* split(given.has("files") ? fileIn(word, io) : [new TextEncoder().encode(word)]);
}

/** Throws FileFailed. */
function* fileIn(path: string, { files }: CommandIo): Iterable<Uint8Array> {
  const file = files.open(path, { mode: "read" });
  try {
    const piece = new Uint8Array(FILE_PIECE);
    for (let at = 0, count; (count = file.readAt(piece, at)) > 0; at += count) yield piece.slice(0, count);
  } finally {
    file.close();
  }
}

type Pieces = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

async function* wholeOf(pieces: Pieces): AsyncIterable<Uint8Array> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  yield joined(all);
}

/** Splits at LF, CR LF or CR. Empty lines at the end of the input are not messages; those between others are. */
export async function* linesOf(pieces: Pieces): AsyncIterable<Uint8Array> {
  let partial: Uint8Array[] = [];
  let emptyLines = 0;
  let previous = 0;
  function* endLine(): Iterable<Uint8Array> {
    const line = joined(partial);
    partial = [];
    if (line.length === 0) return void emptyLines++;
    for (; emptyLines > 0; emptyLines--) yield new Uint8Array(0);
    yield line;
  }
  for await (const piece of pieces) {
    let start = 0;
    for (let at = 0; at < piece.length; previous = piece[at++]!) {
      if (piece[at] !== LINE_END && piece[at] !== CARRIAGE_RETURN) continue;
      partial.push(piece.subarray(start, at));
      start = at + 1;
      if (piece[at] === CARRIAGE_RETURN || previous !== CARRIAGE_RETURN) yield* endLine();
    }
    if (start < piece.length) partial.push(piece.slice(start));
  }
  yield* endLine();
}

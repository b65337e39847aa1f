/** The requests that the programs of tests/interop/official_clients send, and the kind of reply that each gets. */

export interface RecordedRequest {
  readonly subject: string;
  readonly headers: readonly string[];
  readonly body: string;
  readonly outcome: string;
}

export interface Recording {
  readonly beforeRestart: readonly RecordedRequest[];
  readonly afterRestart: readonly RecordedRequest[];
}

export function recordingOf(client: string): URL {
  return new URL(`../../golden/official_clients/${client}.json`, import.meta.url);
}

/** Describes a reply without what differs between runs: a status, an error code, the type of a reply, or a payload. */
export function outcomeOf(headers: string, text: string): string {
  const status = /^NATS\/1\.0 (\d+)/.exec(headers)?.[1];
  if (status !== undefined) return `status ${status}`;
  if (!text.startsWith("{")) return `payload ${text}`;
  const { error, type = "object" } = JSON.parse(text);
  return error === undefined ? type : `error ${error.err_code}`;
}

/** Returns the requests that got a reply, given both directions of a connection. */
export function requestsIn(sent: string, received: string): RecordedRequest[] {
  const replies = messagesIn(received, "MSG");
  // A delivery has the subject of its message, so only the subscription's id shows which pull it answers.
  const ids = new Map(Array.from(sent.matchAll(/^SUB (\S+) +(\S+)\r$/gm), ([, subject, id]) => [subject, id]));
  return messagesIn(sent, "PUB").flatMap(({ words: [subject = "", inbox], headers, body }) => {
    if (inbox === undefined) return [];
    const id = ids.get(inbox) ?? ids.get(inbox.replace(/[^.]+$/, "*"));
    const isPull = subject.includes(".MSG.NEXT.");
    const reply = replies.find(({ words }) => isPull ? words[1] === id : words[0] === inbox);
    const lines = headers.split("\r\n").slice(1).filter((line) => line !== "");
    return reply === undefined
      ? []
      : [{ subject, headers: lines, body, outcome: outcomeOf(reply.headers, reply.body) }];
  });
}

interface Message {
  /** The arguments of the protocol line, without the lengths. */
  readonly words: readonly string[];
  readonly headers: string;
  readonly body: string;
}

/** The programs send no payload that looks like a protocol line. */
function messagesIn(text: string, verb: "PUB" | "MSG"): Message[] {
  return Array.from(text.matchAll(new RegExp(`^(H?)${verb} (.*)\r\n`, "gm")), (match) => {
    const words = (match[2] ?? "").trim().split(/ +/);
    const start = match.index + match[0].length;
    const end = start + Number(words.pop());
    const bodyStart = match[1] === "" ? start : start + Number(words.pop());
    return { words, headers: text.slice(start, bodyStart), body: text.slice(bodyStart, end) };
  });
}

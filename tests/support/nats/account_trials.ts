/** A table of messages and requests between accounts with imports and exports, and a check of it on any servers. */
import assert from "node:assert/strict";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

/** The accounts under test. Each has one user, whose name is the account's name in lower case. */
export const TRIED_ACCOUNTS = `accounts {
  A {
    users: [{ user: a, password: a }, { user: a_few, password: a_few, permissions: {
      publish: { allow: ["mark.>", "public.>"], deny: "public.secret" }, subscribe: { allow: ["mark.>", "help.me"] }, allow_responses: true
    } }]
    exports: [
      { stream: "public.>" }
      { stream: "orders.*.*" }
      { stream: "single" }
      { stream: "private.*", accounts: [B] }
      { service: "help.*" }
      { service: "swap.*.*" }
      { service: "many", response_type: stream }
      { service: "secret", accounts: [B] }
      { stream: "_INBOX.>" }
      { service: "_INBOX.>" }
      { stream: "for.*.>", account_token_position: 2 }
      { service: "ask.*", account_token_position: 2 }
      { service: renamed }
    ]
    mappings { old: public.mapped, renamed: help.renamed }
  }
  B {
    users: [{ user: b, password: b }, { user: b_few, password: b_few, permissions: {
      publish: { deny: "a.help.me" }, subscribe: { deny: ["from.a.public.secret", "shop.>"] }
    } }]
    imports: [
      { stream: { account: A, subject: "public.>" }, prefix: "from.a" }
      { stream: { account: A, subject: "orders.*.*" }, to: "shop.$2.$1" }
      { stream: { account: A, subject: single }, to: one }
      { stream: { account: A, subject: "private.*" } }
      { service: { account: A, subject: "help.*" }, to: "a.help.*" }
      { service: { account: A, subject: "swap.*.*" }, to: "back.$2.$1" }
      { service: { account: A, subject: many } }
      { service: { account: A, subject: secret }, to: "known" }
      { stream: { account: A, subject: "for.B.>" } }
      { service: { account: A, subject: "ask.B" }, to: ask }
      { service: { account: A, subject: renamed } }
    ]
    exports: [{ stream: "from.a.>" }, { service: "a.help.*" }]
  }
  C {
    users: [{ user: c, password: c }]
    imports: [
      { stream: { account: B, subject: "from.a.>" }, to: "via.b.>" }
      { stream: { account: A, subject: "public.x" } }
      { service: { account: B, subject: "a.help.*" }, to: "b.help.*" }
      { stream: { account: A, subject: "_INBOX.>" } }
      { service: { account: A, subject: "_INBOX.>" } }
    ]
  }
}`;

/** The rule under test, `[user, subject]` of the sender and of the subscriber, and the subject received, if any. */
type Message = readonly [
  by: string,
  sender: readonly [string, string],
  listener: readonly [string, string],
  seen?: string,
];

const TRIED_MESSAGES: readonly Message[] = [
  ["one account", ["a", "public.x"], ["a", "public.x"], "public.x"],
  ["other names there", ["a", "public.x"], ["b", "public.x"]],
  ["a prefix", ["a", "public.x"], ["b", "from.a.public.x"], "from.a.public.x"],
  ["a prefix", ["a", "public.x.y"], ["b", "from.a.>"], "from.a.public.x.y"],
  ["a prefix", ["a", "public.x.y"], ["b", ">"], "from.a.public.x.y"],
  ["a prefix", ["a", "public.x.y"], ["b", "from.*.public.x.*"], "from.a.public.x.y"],
  ["a prefix", ["a", "public.x.y"], ["b", "from.*.public.y.*"]],
  ["a prefix and a queue group", ["a", "public.x"], ["b", "*.a.public.x q"], "from.a.public.x"],
  ["swapped wildcards", ["a", "orders.1.2"], ["b", "shop.>"], "shop.2.1"],
  ["swapped wildcards", ["a", "orders.1.2"], ["b", "shop.2.*"], "shop.2.1"],
  ["swapped wildcards", ["a", "orders.1.2"], ["b", "shop.1.*"]],
  ["no export", ["a", "orders.1"], ["b", "shop.>"]],
  ["another name", ["a", "single"], ["b", "one"], "one"],
  ["another name", ["a", "single"], ["b", "*"], "one"],
  ["another name", ["a", "single"], ["b", "single"]],
  ["a list of accounts", ["a", "private.x"], ["b", "private.*"], "private.x"],
  ["a list of accounts", ["a", "private.x"], ["c", ">"]],
  ["an import of one subject", ["a", "public.x"], ["c", "public.x"], "public.x"],
  ["an import of one subject", ["a", "public.y"], ["c", ">"]],
  ["an import by B, which is not passed on", ["a", "public.x.y"], ["c", "via.b.>"]],
  ["an export of B's own", ["b", "from.a.public.z"], ["c", "via.b.>"], "via.b.public.z"],
  ["a stream, which has one direction", ["b", "public.x"], ["a", ">"]],
  ["a stream, which has one direction", ["b", "from.a.public.x"], ["a", ">"]],
  ["the account's token", ["a", "for.B.x"], ["b", "for.>"], "for.B.x"],
  ["the account's token", ["a", "for.C.x"], ["b", "for.>"]],
  ["the account's token", ["a", "for.B.x"], ["c", ">"]],
  ["the account's token", ["b", "ask"], ["a", "ask.*"], "ask.B"],
  ["a mapping before the export", ["a", "old"], ["b", "from.a.>"], "from.a.public.mapped"],
  ["a mapping behind the import", ["b", "renamed"], ["a", "help.*"], "help.renamed"],
  ["what the sender may not publish", ["a_few", "public.secret"], ["b", "from.a.>"]],
  ["what the sender may publish", ["a_few", "public.x"], ["b", "from.a.>"], "from.a.public.x"],
  ["what the listener may not want", ["a", "public.secret"], ["b_few", "from.a.public.secret"]],
  ["what the listener may not want", ["a", "public.secret"], ["b_few", "from.a.>"]],
  ["what the listener may want", ["a", "public.x"], ["b_few", "from.a.>"], "from.a.public.x"],
  ["what the listener may not want", ["a", "orders.1.2"], ["b_few", "shop.>"]],
  ["what the asker may not publish", ["b_few", "a.help.me"], ["a", "help.*"]],
  ["what the asker may publish", ["b_few", "a.help.you"], ["a", "help.*"], "help.you"],
  ["what the service may want", ["b", "a.help.me"], ["a_few", "help.me"], "help.me"],
  ["what the service may not want", ["b", "a.help.you"], ["a_few", "help.you"]],
  ["another name", ["b", "help.me"], ["a", ">"]],
  ["another name", ["b", "a.help.me"], ["a", ">"], "help.me"],
  ["swapped wildcards", ["b", "back.1.2"], ["a", "swap.2.1"], "swap.2.1"],
  ["a list of accounts", ["b", "known"], ["a", "secret"], "secret"],
  ["a list of accounts", ["c", "known"], ["a", ">"]],
  ["a list of accounts", ["c", "secret"], ["a", ">"]],
  ["two imports in a row", ["c", "b.help.me"], ["a", "help.*"], "help.me"],
  ["two imports in a row", ["c", "b.help.me"], ["b", "a.help.*"], "a.help.me"],
  ["a service beside a stream", ["c", "_INBOX.x"], ["a", "_INBOX.*"], "_INBOX.x"],
];

/**
 * Subjects that two accounts share in both directions. In a mesh with nats-server such messages may arrive twice, as
 * they do in a mesh of only nats-server.
 */
const TRIED_BOTH_WAYS: readonly Message[] = [
  ["both ways", ["a", "_INBOX.x"], ["c", "_INBOX.*"], "_INBOX.x"],
  ["both ways", ["c", "_INBOX.x"], ["c", "_INBOX.*"], "_INBOX.x"],
];

/** The same for requests: how many of three replies arrive. */
type Request = readonly [
  by: string,
  asker: readonly [string, string],
  responder: readonly [string, string],
  responses: number,
];

const TRIED_REQUESTS: readonly Request[] = [
  ["one account", ["a", "help.me"], ["a", "help.*"], 3],
  ["one answer", ["b", "a.help.me"], ["a", "help.*"], 1],
  ["one answer of a queue group", ["b", "a.help.me"], ["a", "help.* q"], 1],
  ["other names there", ["b", "help.me"], ["a", "help.*"], 0],
  ["a stream of answers", ["b", "many"], ["a", "many"], 3],
  ["no import", ["c", "many"], ["a", "many"], 0],
  ["a list of accounts", ["b", "known"], ["a", "secret"], 1],
  ["two imports in a row", ["c", "b.help.me"], ["a", "help.*"], 1],
  ["two imports in a row", ["c", "b.help.me"], ["b", "a.help.*"], 1],
  ["a service that may answer, and nothing else", ["b", "a.help.me"], ["a_few", "help.me"], 1],
  ["a mapping behind the import", ["b", "renamed"], ["a", "help.*"], 1],
];

/** The ports of two servers of a mesh, or the port of a single server twice. */
export interface Servers {
  readonly senders: number;
  readonly listeners: number;
}

/** Observes what two users on different servers of a mesh receive from each other once nothing is in flight. */
class Pair {
  readonly #clients: RawNatsClient[] = [];
  #marks = 0;

  async client(port: number, user: string): Promise<RawNatsClient> {
    const client = await RawNatsClient.connect(port);
    this.#clients.push(client);
    await client.ask(quietConnect({ user, pass: user, headers: true, no_responders: true }));
    return client;
  }

  /**
   * Resolves when the publishes of `from` and the subscriptions of `to` have crossed the mesh. Both are in one account.
   */
  async crossed(from: RawNatsClient, to: RawNatsClient): Promise<void> {
    const mark = `mark.${++this.#marks}`;
    await to.send(`SUB ${mark} mark${this.#marks}\r\n`);
    // The marker arrives only after its subscription has propagated too.
    while (!to.received.includes(`MSG ${mark} `)) await from.ask(`PUB ${mark} 0\r\n\r\n`);
    await to.send(`UNSUB mark${this.#marks}\r\n`);
  }

  close(): Promise<unknown> {
    return Promise.all(this.#clients.map((client) => client.close()));
  }
}

/** Returns the subjects of the messages to subscription 1 in `received`. */
function seenBy(received: string): string[] {
  return [...received.matchAll(/MSG (\S+) 1 /g)].map((match) => match[1]!);
}

/** Formats a case and its result as one line. */
function lineOf([by, from, to, result]: Message | Request): string {
  return `${from.join(" ")} -> ${to.join(" ")}, by ${by}: ${result ?? "nothing"}`;
}

/** Runs every case of the table and checks the results. */
export async function tryAccounts(servers: Servers, who: string): Promise<void> {
  const messages = servers.senders === servers.listeners ? [...TRIED_MESSAGES, ...TRIED_BOTH_WAYS] : TRIED_MESSAGES;
  assert.deepEqual((await tryMessages(servers, messages)).map(lineOf), messages.map(lineOf), who);
  assert.deepEqual((await tryRequests(servers)).map(lineOf), TRIED_REQUESTS.map(lineOf), who);
}

async function tryMessages({ senders, listeners }: Servers, messages: readonly Message[]): Promise<Message[]> {
  const results: Message[] = [];
  for (const [by, [sender, to], [listener, wanted]] of messages) {
    const pair = new Pair();
    const there = await pair.client(listeners, listener);
    const here = await pair.client(senders, sender);
    const near = await pair.client(senders, listener);
    await there.ask(`SUB ${wanted} 1\r\n`);
    await pair.crossed(near, there);
    there.take();
    await here.ask(`PUB ${to} 1\r\nx\r\n`);
    await pair.crossed(near, there);
    const seen = seenBy(there.received).filter((subject) => !subject.includes("mark."));
    results.push([by, [sender, to], [listener, wanted], ...(seen.length === 0 ? [] as const : [seen.join()] as const)]);
    await pair.close();
  }
  return results;
}

async function tryRequests({ senders, listeners }: Servers): Promise<Request[]> {
  const results: Request[] = [];
  for (const [by, [asker, to], [responder, wanted]] of TRIED_REQUESTS) {
    const pair = new Pair();
    const there = await pair.client(listeners, responder);
    const here = await pair.client(senders, asker);
    const [near, far] = [await pair.client(senders, responder), await pair.client(listeners, asker)];
    await there.ask(`SUB ${wanted} 1\r\n`);
    await here.ask("SUB inbox 1\r\n");
    await pair.crossed(near, there);
    await pair.crossed(far, here);
    there.take();
    here.take();
    await here.ask(`PUB ${to} inbox 1\r\nx\r\n`);
    await pair.crossed(near, there);
    const reply = /MSG \S+ 1 (\S+) \d+ ?\d*\r\n/.exec(there.received)?.[1];
    if (reply !== undefined) await there.ask(`PUB ${reply} 1\r\nx\r\n`.repeat(3));
    await pair.crossed(far, here);
    results.push([by, [asker, to], [responder, wanted], here.received.split("MSG inbox 1 1\r\n").length - 1]);
    await pair.close();
  }
  return results;
}

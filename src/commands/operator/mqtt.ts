/** `session` and `retained`: list, show and remove MQTT sessions and retained messages. */
import { base64Of } from "../../protocol/bytes/bytes.ts";
import type {
  RetainedDetails,
  RetainedList,
  RetainedRange,
  RetainedView,
  SessionDetails,
  SessionView,
} from "../../protocol/monitoring/mqtt_views.ts";
import { CommandFailed } from "../command.ts";
import { type Invocation, operatorCommand, type Verb } from "./operator_command.ts";
import { lines, shown, table } from "./table.ts";
import { byBytes } from "../../protocol/bytes/text.ts";

const options = { account: "value" } as const;
const ACCOUNT = "[--account <name>]";

function stateOf({ connected, closed_at: closedAt }: SessionView): string {
  if (connected) return "connected";
  return closedAt === undefined ? "attaching" : `absent since ${new Date(closedAt).toISOString()}`;
}

function sessionOf(call: Invocation): Promise<{ session: SessionDetails } & Pick<SessionDetails, "subscriptions">> {
  return call.admin.ask("session.info", { account: call.option("account"), client: call.words[0] });
}

function retainedOf(call: Invocation, range: RetainedRange): Promise<RetainedList> {
  return call.admin.ask("retained.ls", { account: call.option("account"), filter: call.words[0], ...range });
}

/** A message that is replaced meanwhile moves to the last page. An earlier release replies with one page. */
async function allRetained(call: Invocation): Promise<RetainedView[]> {
  const byTopic = new Map<string, RetainedView>();
  for (let from: number | undefined = 0; from !== undefined;) {
    const { messages, next }: RetainedList = await retainedOf(call, { from });
    for (const message of messages) byTopic.set(message.topic, message);
    from = next;
  }
  return [...byTopic.values()].sort((a, b) => byBytes(a.topic, b.topic));
}

const SESSION_VERBS: readonly Verb[] = [{
  name: "ls",
  usage: ACCOUNT,
  summary: "List the sessions; only a user of the system account may name another account",
  options,
  words: [0, 0],
  async run(call) {
    const request = { account: call.option("account") };
    const { sessions } = await call.admin.ask<{ sessions: SessionView[] }>("session.ls", request);
    const rows = sessions.map((each) => [each.client_id, each.subs_count, each.queued, stateOf(each)]);
    const text = table(["CLIENT", "SUBSCRIPTIONS", "QUEUED", "STATE"], rows);
    call.tell(sessions, rows.length === 0 ? "there are no sessions" : text);
  },
}, {
  name: "info",
  usage: `<client id> ${ACCOUNT}`,
  summary: "Show a session with its queue, will and subscriptions",
  options,
  words: [1, 1],
  async run(call) {
    const { session, subscriptions } = await sessionOf(call);
    const facts = lines({
      client: session.client_id,
      state: stateOf(session),
      expiry: session.expiry === undefined ? "never" : `${session.expiry} s`,
      queued: `${session.queued} messages, ${session.queued_bytes} bytes`,
      missed: session.missed,
      will: session.will_topic ?? "none",
    });
    const filters = table(["FILTER", "QOS"], subscriptions.map(({ filter, qos }) => [filter, qos]));
    call.tell({ ...session, subscriptions }, subscriptions.length === 0 ? facts : `${facts}\n\n${filters}`);
  },
}, {
  name: "rm",
  usage: `<client id> ${ACCOUNT}`,
  summary: "End a session: close its connection, publish its will, and drop its subscriptions and queue",
  options,
  words: [1, 1],
  async run(call) {
    const { session: { account, client_id: client, id, queued } } = await sessionOf(call);
    call.confirm(`Remove the session of ${shown(client)} with ${queued} queued messages?`);
    await call.admin.ask("session.rm", { account, client, id });
    call.tell({ removed: client }, `the session of ${shown(client)} is removed`);
  },
}];

const RETAINED_VERBS: readonly Verb[] = [{
  name: "ls",
  usage: `[<filter>] ${ACCOUNT}`,
  summary: "List the topics that have a retained message; only a user of the system account may name another account",
  options,
  words: [0, 1],
  async run(call) {
    const messages = await allRetained(call);
    const text = table(["TOPIC", "STORED BYTES"], messages.map(({ topic, stored_bytes }) => [topic, stored_bytes]));
    call.tell(messages, messages.length === 0 ? "there are no retained messages" : text);
  },
}, {
  name: "info",
  usage: `<topic> ${ACCOUNT}`,
  summary: "Show a topic's retained message",
  options,
  words: [1, 1],
  async run(call) {
    const request = { account: call.option("account"), topic: call.words[0] };
    const { message, bytes = new Uint8Array(0) } = await call.admin.ask<{ message: Omit<RetainedDetails, "payload"> }>(
      "retained.message",
      request,
    );
    const { topic, qos, expires_in: seconds } = message;
    const expires = seconds === undefined ? "never" : `in ${seconds} s`;
    const payload = new TextDecoder().decode(bytes);
    call.tell({ ...message, data: base64Of(bytes) }, lines({ topic, qos, expires, bytes: bytes.length, payload }));
  },
}, {
  name: "rm",
  usage: `<filter> ${ACCOUNT}`,
  summary: "Remove the retained messages of a topic, or of all that match a filter; subscribers are not told",
  options,
  words: [1, 1],
  async run(call) {
    const [filter = ""] = call.words;
    const { total, before } = await retainedOf(call, { limit: 0 });
    if (total === 0) throw new CommandFailed(`no retained message matches ${shown(filter)}`);
    call.confirm(`Remove ${total} retained messages of ${shown(filter)}?`);
    const request = { account: call.option("account"), filter, before };
    const { removed } = await call.admin.ask<{ removed: number }>("retained.rm", request);
    call.tell({ removed }, `${removed} retained messages are removed`);
  },
}];

export const session = operatorCommand("session", "Manage the MQTT sessions of a running server", SESSION_VERBS);
export const retained = operatorCommand(
  "retained",
  "Manage the retained MQTT messages of a running server",
  RETAINED_VERBS,
);

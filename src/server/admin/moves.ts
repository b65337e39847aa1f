/** The admin commands that migrate durables and durable groups to JetStream and back. Each is safe to repeat. */
import { isRefusal } from "../../protocol/operations/outcomes.ts";
import { type Channel, type Destination, inboxOf, movedTo, type Subscription } from "../../streaming/mod.ts";
import { removalToJetStream, repositioning } from "../../streaming/inspection.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { subscriptionCopy } from "./backups.ts";
import { findChannel } from "./channels.ts";
import { commit, commitBarrier } from "../publish/mod.ts";
import { type AdminDependencies, newInbox } from "./dependencies.ts";
import { placeDurable } from "./restorations.ts";
import { type AdminRequest, BadAdminRequest } from "./admin_request.ts";
import { required } from "../../protocol/assert.ts";

/** The attempts to migrate a durable while its clients reconnect. */
const TRIES = 5;
const NAME = /^[^ \t-\r.*>]+$/;

export function moveCommands(deps: AdminDependencies): AdminHandlers {
  return {
    "sub.move": (request) => move(deps, request),
    "sub.return": (request) => bringBack(deps, request),
  };
}

/** Stops deliveries to the durable, and returns its position. */
async function move(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const { machine: { state } } = deps;
  const consumer = consumerIn(request);
  let refusal: Result = BUSY;
  for (let tries = 0;; tries++) {
    const channel = findChannel(deps, request);
    if ("kind" in channel) return channel;
    const members = membersIn(channel, request);
    const obstacle = refusalToMove(members, consumer, request.flag("force"));
    if (obstacle !== undefined) return obstacle;
    if (isAt(members, consumer)) return { kind: "done", what: { subscription: subscriptionCopy(members) } };
    if (tries === TRIES) return refusal;
    const outcomes = await commit(deps, removalToJetStream(state, members, consumer, newInbox(deps)));
    // Wait for subscribe requests that were admitted earlier but are committed after the move.
    await commitBarrier(deps, channel);
    refusal = outcomes.find(isRefusal) ?? BUSY;
  }
}

const BUSY: Result = { kind: "refused", text: "its clients come back at once: stop them first" };

function refusalToMove(members: readonly Subscription[], consumer: Destination, force: boolean): Result | undefined {
  const [one] = members;
  if (one === undefined) return { kind: "gone" };
  const sub = members.find(({ consumer }) => consumer !== undefined);
  if (sub !== undefined) {
    return {
      kind: "refused",
      text: `JetStream clients use it here, as consumer "${
        required(sub.consumer, "the subscription's consumer").name
      }": delete that`,
    };
  }
  if (!one.isDurable) return { kind: "refused", text: "it is not durable: there is no place to be kept" };
  const there = movedTo(one);
  if (there !== undefined && inboxOf(there) !== inboxOf(consumer)) {
    return { kind: "refused", text: `it has moved to consumer ${there.consumer} of stream ${there.stream} already` };
  }
  const clients = members.filter(({ offline }) => !offline).map(({ clientId }) => JSON.stringify(clientId));
  if (clients.length === 0 || force) return undefined;
  const who = clients.length === 1 ? `client ${clients[0]} uses` : `clients ${clients.join(", ")} use`;
  return { kind: "refused", text: `${who} it: stop them, or order it with "force"` };
}

/** Makes the durable available to its clients again, at the position that the consumer reached. */
async function bringBack(deps: AdminDependencies, request: AdminRequest): Promise<Result> {
  const { machine: { state } } = deps;
  const channel = findChannel(deps, request);
  if ("kind" in channel) return channel;
  const members = membersIn(channel, request);
  if (!isAt(members, consumerIn(request))) return { kind: "gone" };
  const lastSent = request.whole("last_sent");
  if (lastSent > channel.last) {
    const text = `the consumer is at message ${lastSent}, and the channel ends with ${channel.last}`;
    return { kind: "refused", text };
  }
  const pending = request.runs("pending").filter((each) => each >= channel.expiredBefore && each <= lastSent);
  // If this leader fails before it has reported the rest, the durable gets duplicates rather than gaps.
  const start = { kind: "sequence", sequence: pending[0] ?? lastSent + 1 } as const;
  const operations = repositioning(state, members[0]!, start, newInbox(deps));
  return await placeDurable(deps, channel, operations, { lastSent, pending });
}

function consumerIn(request: AdminRequest): Destination {
  const consumer = { stream: request.text("stream"), consumer: request.text("consumer") };
  const wrong = Object.values(consumer).find((name) => !NAME.test(name));
  if (wrong !== undefined) throw new BadAdminRequest(`${JSON.stringify(wrong)} is no name of a stream or consumer`);
  return consumer;
}

/** Returns the durable, or all members of its group. */
function membersIn({ subscriptions }: Channel, request: AdminRequest): readonly Subscription[] {
  const found = request.numbers("ids").flatMap((id) => subscriptions.get(id) ?? []);
  const [one] = found;
  if (one?.group === undefined) return found.slice(0, 1);
  return one.group.placeholder === undefined ? [...one.group.members] : [one.group.placeholder];
}

function isAt(members: readonly Subscription[], consumer: Destination): boolean {
  const there = members[0] && movedTo(members[0]);
  return there !== undefined && inboxOf(there) === inboxOf(consumer);
}

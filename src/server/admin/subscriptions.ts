/** The admin commands for subscriptions. */
import type { SubscriptionView } from "../../protocol/administration.ts";
import type { Operation, Start } from "../../protocol/operations/operations.ts";
import { isRefusal, type Outcome, refused } from "../../protocol/operations/outcomes.ts";
import { type Channel, consumerInUse, movedTo, ownerOf, type Subscription } from "../../streaming/mod.ts";
import {
  conditionOf,
  conditionPage,
  refusalToStart,
  repositioning,
  subscriptionRemoval,
} from "../../streaming/inspection.ts";
import type { AdminHandlers, Result } from "./handlers.ts";
import { findChannel } from "./channels.ts";
import { commit } from "../publish/mod.ts";
import { type AdminDependencies, newInbox } from "./dependencies.ts";
import type { AdminRequest } from "./admin_request.ts";
import { pageOf, subscriptionKey } from "../../protocol/admin_pages.ts";

/** The attempts of a command while the subscription's client connects or disconnects. */
const TRIES = 3;

export function subscriptionCommands(deps: AdminDependencies): AdminHandlers {
  const { state } = deps.machine;
  return {
    "sub.ls": (request) => {
      const channel = request.has("channel") ? findChannel(deps, request) : undefined;
      if (channel !== undefined && "kind" in channel) return Promise.resolve(channel);
      const channels = channel === undefined
        ? [...state.channels.values()].filter(({ name }) => request.mayAccess(name))
        : [channel];
      const all = channels.flatMap(({ subscriptions }) => [...subscriptions.values()]);
      const { items, next } = pageOf(all, ({ channel, id }) => subscriptionKey(channel.name, id), request.page);
      return listOf(deps, items, next);
    },
    "sub.info": (request) => {
      const channel = findChannel(deps, request);
      if ("kind" in channel) return Promise.resolve(channel);
      const name = request.text("subscription");
      const found = [...channel.subscriptions.values()].filter((each) => isNamed(each, name));
      const text = `channel ${JSON.stringify(channel.name)} has no subscription ${JSON.stringify(name)}`;
      return found.length === 0 ? Promise.resolve({ kind: "refused", text }) : listOf(deps, found);
    },
    "sub.rm": (request) =>
      change(
        deps,
        request,
        (_channel, subscriptions) => {
          const inUse = subscriptions.find(({ consumer }) =>
            consumer?.group.members.some((member) => !subscriptions.includes(member))
          );
          if (inUse?.consumer !== undefined) return refused(consumerInUse(inUse.consumer));
          const consumersLast = subscriptions.toSorted((a, b) => Number(isConsumerSub(a)) - Number(isConsumerSub(b)));
          return consumersLast.flatMap((each) => subscriptionRemoval(state, each, newInbox(deps)));
        },
      ),
    "sub.reset": (request) => {
      const start: Start = request.has("sequence") ? { kind: "sequence", sequence: request.whole("sequence", 1) } : {
        kind: "new",
      };
      return change(
        deps,
        request,
        (channel, [subscription]) =>
          refusalToStart(channel, start) ?? repositioning(state, subscription!, start, newInbox(deps)),
      );
    },
  };
}

/** Whether this is the subscription of a JetStream consumer. */
function isConsumerSub({ consumer }: Subscription): boolean {
  return consumer !== undefined;
}

/** Matches the subscription's id, its durable name, or its group's name with or without the durable prefix. */
function isNamed({ id, durableName, group }: Subscription, name: string): boolean {
  if (String(id) === name || (durableName !== "" && durableName === name)) return true;
  return group !== undefined && (group.name === name || group.name.endsWith(`:${name}`));
}

function listOf(deps: AdminDependencies, subscriptions: readonly Subscription[], next?: string): Promise<Result> {
  return Promise.resolve({
    kind: "list",
    name: "subscriptions",
    items: subscriptions.map((each) => viewOf(deps, each)),
    next,
  });
}

function viewOf({ recorder, clock }: AdminDependencies, subscription: Subscription): SubscriptionView {
  const { id, channel, group, durableName, pending, maxInFlight, consumer } = subscription;
  const lastSent = group?.lastSent ?? subscription.lastSent;
  const moved = movedTo(subscription);
  const first = recorder.channels.get(channel.name)?.messages.first ?? 0;
  return {
    channel: channel.name,
    id,
    client_id: ownerOf(subscription),
    inbox: subscription.inbox,
    ack_inbox: subscription.ackInbox,
    durable_name: durableName,
    queue_name: group?.name ?? "",
    is_durable: subscription.isDurable,
    is_offline: subscription.offline,
    max_inflight: maxInFlight,
    ack_wait: subscription.ackWaitInSecs,
    last_sent: lastSent,
    pending_count: pending.size,
    moved_to: moved === undefined ? "" : `${moved.stream}.${moved.consumer}`,
    ...(consumer === undefined ? {} : { consumer: consumer.name }),
    condition: conditionPage(conditionOf(subscription, first, "here"), clock.now()),
  };
}

/** Commits a change to those subscriptions in the request's `ids` that still exist. */
async function change(
  deps: AdminDependencies,
  request: AdminRequest,
  admit: (channel: Channel, subscriptions: readonly Subscription[]) => readonly Operation[] | Result,
): Promise<Result> {
  for (let i = 0; i < TRIES; i++) {
    const channel = findChannel(deps, request);
    if ("kind" in channel) return channel;
    const subscriptions = request.numbers("ids").flatMap((id) => channel.subscriptions.get(id) ?? []);
    if (subscriptions.length === 0) return { kind: "gone" };
    const operations = admit(channel, subscriptions);
    if ("kind" in operations) return operations;
    const outcomes = await commit(deps, operations);
    begin(deps, channel, outcomes);
    if (operations.every((operation, i) => isHandled(operation, outcomes[i]!))) return { kind: "done" };
  }
  return { kind: "refused", text: "its client came or went at this moment: look again" };
}

/** A temporary connect or disconnect may be refused, because the real client may have connected meanwhile. */
function isHandled({ kind }: Operation, outcome: Outcome): boolean {
  return kind === "connect" || kind === "disconnect" || !isRefusal(outcome);
}

/** Starts deliveries at once: the clients already know these subscriptions, so no reply has to come first. */
function begin(deps: AdminDependencies, channel: Channel, outcomes: readonly Outcome[]): void {
  const { machine, outbound, deliverer, clock } = deps;
  for (const outcome of outcomes) {
    const subscription = outcome.kind === "subscribed" && channel.subscriptions.get(outcome.subscriptionId);
    if (!subscription) continue;
    outbound.whenLeased(() => {
      if (subscription.offline || subscription.initialised) return;
      machine.started(subscription, clock.now());
      outbound.perform(machine.takeEffects());
      deliverer.batchEnded();
    });
  }
}

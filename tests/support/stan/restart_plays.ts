/**
 * Plays in two acts, with a restart of the streaming server between them while NATS and its clients stay up. The Go
 * server's results are kept in `tests/golden/restart_plays.json`.
 */
import { bytesOf, type RawStan } from "./raw_stan_client.ts";

/** The first act returns the input of the second, and reports its observations through `saw`. */
type Act = (stan: RawStan, name: string, saw: (...what: unknown[]) => void) => Promise<Act | void>;

/** The ack wait, in seconds, of messages that are pending at the restart. */
const ACK_WAIT = 4;

/**
 * Messages that are due this soon are redelivered with those already due, as in the Go server. The extra millisecond
 * covers the clock's resolution.
 */
const LOOK_AHEAD = 15 + 1;

/** Whether the message's ack wait is over by now. */
function isOverdue({ timestamp }: { readonly timestamp: bigint }, now: number): boolean {
  return BigInt(now + LOOK_AHEAD - ACK_WAIT * 1_000) * 1_000_000n >= timestamp;
}

const GROUP = { queueGroup: "g" };
const DURABLE_GROUP = { queueGroup: "g", durableName: "d" };

const plays: Readonly<Record<string, Act>> = {
  "a client is known, with its connection": async (stan, name) => {
    await stan.connect(name, { connId: bytesOf(`id-${name}`) });
    return async (stan, name, saw) => {
      const ping = new Uint8Array([10, name.length + 3, ...bytesOf(`id-${name}`)]);
      saw((await stan.request("_STAN.discover.test-cluster.pings", ping))?.length);
      saw((await stan.connect(name)).error);
      saw(await stan.publish(name, name, "x", { connId: bytesOf(`id-${name}`) }));
      saw(await stan.close(name));
    };
  },

  "a plain subscription goes on, and its ack inbox works": async (stan, name, saw) => {
    await stan.connect(name);
    const subscription = await stan.sub(name, name, { maxInFlight: 3 });
    await stan.publishMany(name, name, 3);
    saw(await subscription.takeJust(3));
    subscription.ack(2);
    await stan.pause();
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 2);
      saw(await subscription.takeJust(1));
      subscription.ack(1);
      saw(await subscription.takeJust(1), await subscription.close(), await subscription.close());
    };
  },

  "pending messages come at their time, counted again": async (stan, name, saw) => {
    await stan.connect(name);
    const subscription = await stan.sub(name, name, { ackWaitInSecs: ACK_WAIT });
    await stan.publishMany(name, name, 2);
    saw(await subscription.takeJust(2));
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 1);
      await subscription.atLeast(3);
      const overdue = subscription.messages.filter(({ redelivered }) => redelivered).every((message) =>
        isOverdue(message, stan.now())
      );
      // A restart may take longer than the ack wait: then the redeliveries come before the new message, and perhaps
      // again.
      saw(subscription.take().split(" ").filter((each) => /^\d+(#1)?$/.test(each)).sort().join(" "), overdue);
    };
  },

  "a stalled subscription waits for its ack": async (stan, name, saw) => {
    await stan.connect(name);
    const subscription = await stan.sub(name, name, { maxInFlight: 1 });
    await stan.publishMany(name, name, 3);
    saw(await subscription.takeJust(1));
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 1);
      saw(await subscription.takeJust(0));
      subscription.ack(1);
      saw(await subscription.takeJust(1));
    };
  },

  "durables, closed and open": async (stan, name, saw) => {
    await stan.connect(name);
    const open = await stan.sub(name, name, { durableName: "open" });
    const closed = await stan.sub(name, name, { durableName: "closed" });
    await stan.publishMany(name, name, 3);
    saw(await open.takeJust(3), await closed.takeJust(3));
    open.ack(1);
    closed.ack(2);
    await stan.pause();
    saw(await closed.close());
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 1);
      saw(await open.takeJust(1), await closed.takeJust(0));
      const twice = await stan.subscribe(name, name, { durableName: "open" });
      saw(typeof twice === "string" ? twice : "accepted");
      saw(await (await stan.sub(name, name, { durableName: "closed" })).takeJust(3));
      saw(await stan.close(name));
      await stan.connect(name);
      saw(await (await stan.sub(name, name, { durableName: "open" })).takeJust(3));
    };
  },

  "members of a group go on with what each holds": async (stan, name, saw) => {
    await stan.connect(name);
    const [a, b] = [await stan.sub(name, name, GROUP), await stan.sub(name, name, GROUP)];
    await stan.publishMany(name, name, 4);
    saw(await a.takeJust(2), await b.takeJust(2));
    a.ack(1, 3);
    await stan.pause();
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 2);
      saw(await a.takeJust(2), await b.takeJust(0));
      saw(await b.close(), await a.takeJust(2));
    };
  },

  "a message that moved is with its new member": async (stan, name, saw) => {
    await stan.connect(name);
    const slow = await stan.sub(name, name, { ...GROUP, ackWaitInSecs: 1, maxInFlight: 1 });
    const other = await stan.sub(name, name, { ...GROUP, ackWaitInSecs: 30, maxInFlight: 2 });
    await stan.publishMany(name, name, 1);
    saw(await slow.takeJust(1), await other.takeJust(1));
    return async (stan, name, saw) => {
      saw(await slow.close(), await other.takeJust(0));
      slow.ack(1);
      await stan.publishMany(name, name, 2);
      saw(await other.takeJust(1));
    };
  },

  "an empty durable group keeps its place": async (stan, name, saw) => {
    await stan.connect(name);
    const [a, b] = [await stan.sub(name, name, DURABLE_GROUP), await stan.sub(name, name, DURABLE_GROUP)];
    await stan.publishMany(name, name, 2);
    saw(await a.takeJust(1), await b.takeJust(1));
    a.ack(1);
    await stan.pause();
    saw(await stan.close(name));
    return async (stan, name, saw) => {
      await stan.connect(name);
      await stan.publishMany(name, name, 2);
      const again = await stan.sub(name, name, DURABLE_GROUP);
      saw(await again.takeJust(3), await again.unsubscribe());
      saw(await (await stan.sub(name, name, DURABLE_GROUP)).takeJust(4));
    };
  },

  "the holder of the highest message left": async (stan, name, saw) => {
    await stan.connect(name);
    const [a, b] = [await stan.sub(name, name, DURABLE_GROUP), await stan.sub(name, name, DURABLE_GROUP)];
    await stan.publishMany(name, name, 2);
    saw(await a.takeJust(1), await b.takeJust(1));
    a.ack(1);
    b.ack(2);
    await stan.pause();
    saw(await b.close());
    return async (stan, name, saw) => {
      await stan.publishMany(name, name, 1);
      saw(await a.takeJust(1));
    };
  },

  "names must still differ in more than case": async (stan, name, saw) => {
    await stan.connect(name);
    saw(await stan.publish(name, `${name}.Case`));
    return async (stan, name, saw) => {
      saw((await stan.publish(name, `${name}.case`)).replaceAll(name, "NAME"));
      saw(await stan.publish(name, `${name}.Case`));
      saw(await (await stan.sub(name, `${name}.Case`)).takeJust(2));
    };
  },
};

/** Runs the first acts, calls `restart`, and runs the second acts. Returns the results by title. */
export async function stageRestartPlays(
  stan: RawStan,
  restart: () => Promise<unknown>,
): Promise<Record<string, unknown>> {
  const seen: Record<string, unknown[]> = {};
  const stage = (acts: [title: string, act: Act | void][]) =>
    Promise.all(acts.map(async ([title, act], i) => {
      const lines = seen[title] ??= [];
      return [title, await act?.(stan, `play${i}`, (...what) => lines.push(...what))] as [string, Act | void];
    }));
  const second = await stage(Object.entries(plays));
  // Acks are persisted lazily, but a subscribe request flushes them before its reply.
  await stan.connect("barrier");
  await stan.sub("barrier", "barrier");
  await restart();
  await stage(second);
  return seen;
}

export const restartGolden = new URL("../../golden/restart_plays.json", import.meta.url);

/** Returns the results that the Go server gave. */
export function expectedRestartPlays(): Record<string, unknown> {
  return JSON.parse(Deno.readTextFileSync(restartGolden));
}

/**
 * A durable queue group of STAN workers under load is replaced one by one by JetStream workers, and back, on three
 * nodes, of which the leader is killed in between.
 */
import assert from "node:assert/strict";
import { eventually } from "../support/deadline.ts";
import { type JetStreamHost, JetStreamHosts } from "../support/processes/jetstream_hosts.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { isOwnServer } from "../support/processes/server_process.ts";

const CHANNEL = "tasks";
const GROUP = "workers";
/** Unconfirmed acks reach the other nodes a second later. */
const ACKS_ON_THEIR_WAY = 2_000;

/** A message that a worker has processed. */
interface Work {
  readonly sequence: number;
  readonly at: number;
  /** Whether the server has confirmed the ack. */
  isConfirmed: boolean;
}

interface Worker {
  stop(): Promise<void>;
}

class Team {
  readonly done: Work[] = [];
  readonly texts = new Set<string>();
  readonly #fixture: Scenario;
  readonly #hosts: JetStreamHosts;
  #hired = 0;

  constructor(fixture: Scenario, hosts: JetStreamHosts) {
    this.#fixture = fixture;
    this.#hosts = hosts;
  }

  /** Returns a worker that is connected to a running host. */
  async stan(): Promise<Worker> {
    const client = await this.#fixture.client(this.#running().url, `worker-${++this.#hired}`, this.#reconnecting());
    const options = { queue: GROUP, durable: GROUP, manualAcks: true, start: "first", maxInFlight: 10 } as const;
    const subscription = await client.subscribe(CHANNEL, options);
    subscription.raw.on("message", () => {
      const message = subscription.received.at(-1)!;
      this.#note(message.sequence, message.text);
      message.ack();
    });
    return {
      stop: async () => {
        await subscription.close();
        await client.close();
      },
    };
  }

  async jetstream(): Promise<Worker> {
    const { js, nc } = await this.#hosts.connect(this.#fixture);
    const consumer = await js.consumers.get(CHANNEL, GROUP);
    const messages = await consumer.consume({ max_messages: 10, expires: 5_000 });
    const working = (async () => {
      for await (const message of messages) {
        const work = this.#note(message.seq, message.string());
        work.isConfirmed = await message.ackAck({ timeout: 5_000 }).catch(() => false);
      }
    })();
    return {
      stop: async () => {
        await messages.close();
        await working;
        await nc.close();
      },
    };
  }

  #note(sequence: number, text: string): Work {
    const work = { sequence, at: performance.now(), isConfirmed: false };
    const before = this.done.find((each) => each.sequence === sequence && each.isConfirmed);
    assert.equal(before, undefined, `message ${sequence} came again after its confirmed ack`);
    this.done.push(work);
    this.texts.add(text);
    return work;
  }

  #running(): JetStreamHost {
    const running = this.#hosts.all.filter(({ process }) => process.running);
    return running[this.#hired % running.length]!;
  }

  #reconnecting(): object {
    return { servers: this.#hosts.all.map(({ url }) => url), maxReconnectAttempts: -1, reconnectTimeWait: 100 };
  }
}

scenario("workers of a durable group are replaced one by one, there and back, while a leader dies", async (fixture) => {
  const hosts = new JetStreamHosts(fixture);
  const { js, manager } = await hosts.connect(fixture);
  const team = new Team(fixture, hosts);
  const workers = [await team.stan(), await team.stan(), await team.stan()];
  await manager.streams.add({ name: CHANNEL, num_replicas: 3 });
  const published = new Set<string>();
  let isOver = false;
  const publishing = (async () => {
    for (let i = 0; !isOver; i++) {
      await js.publish(CHANNEL, String(i), { msgID: String(i), retries: 10 });
      published.add(String(i));
    }
  })();
  const goesOn = () => {
    const before = team.texts.size;
    return eventually(() => Promise.resolve(team.texts.size > before + 50 || undefined), "more work");
  };
  const replace = async (i: number, by: () => Promise<Worker>) => {
    await workers[i]!.stop();
    workers[i] = await by();
    await goesOn();
  };
  await goesOn();
  await replace(0, () => team.jetstream());
  await replace(1, () => team.jetstream());
  const killed = await hosts.leader();
  await killed.process.kill();
  const killedAt = performance.now();
  await goesOn();
  await replace(2, () => team.jetstream());
  killed.restart();
  for (const i of [0, 1, 2]) await replace(i, () => team.stan());
  isOver = true;
  await publishing;
  await eventually(
    () => Promise.resolve([...published].every((text) => team.texts.has(text)) || undefined),
    "the work on everything published",
  );
  const again = Map.groupBy(team.done, ({ sequence }) => sequence).values().filter(({ length }) => length > 1);
  for (const [first] of again) {
    assert.ok(
      Math.abs(first!.at - killedAt) < ACKS_ON_THEIR_WAY,
      `message ${first!.sequence} came again for no reason`,
    );
  }
}, { ignore: !isOwnServer });

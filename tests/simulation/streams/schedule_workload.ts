/** Clients that set, replace and cancel message schedules, and a worker that consumes and removes what they produce. */
import type { Millis, Sequence } from "../../../src/protocol/units.ts";
import { Violation } from "../simulation.ts";
import { Client, type Headers, idOf, NANOS_PER_MILLI, parseAckSubject, randomSize } from "./client.ts";
import { converge, type Environment, type Workload } from "./workload.ts";

const STREAM = "timers";
const TARGET = "timers.fällig";
const CONSUMER = "worker";
const REPEATING = ["@every 1s", "@every 2s", "@every 5s", "* * * * * *", "*/3 * * * * *"];

interface Schedule {
  readonly subject: string;
  /** The wall time of a schedule that fires once. */
  readonly at: Millis | undefined;
  /** The sequence of the message that has replaced or cancelled it. */
  endedBy: Sequence;
  /** The produced messages, by sequence. */
  readonly firings: Map<Sequence, { readonly time: Millis; readonly next: string }>;
}

export class ScheduleWorkload implements Workload {
  readonly #environment: Environment;
  readonly #client: Client;
  readonly #isQueue: boolean;
  /** By the id in their payload. */
  readonly #schedules = new Map<string, Schedule>();
  #publishing: Promise<unknown> | undefined;
  #isOver = false;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#client = new Client(environment, CONSUMER);
    this.#isQueue = environment.random.chance(0.5);
  }

  async start(): Promise<void> {
    const { spawn } = this.#environment;
    const options = this.#isQueue ? { retention: "workqueue", compression: "s2" } : {};
    await this.#client.createStream(STREAM, { subjects: ["timers.>"], allow_msg_schedules: true, ...options });
    await this.#client.createConsumer(STREAM, CONSUMER, {
      ack_policy: "explicit",
      ack_wait: 1e9,
      filter_subject: TARGET,
    });
    this.#publishing = Promise.all(["a", "b"].map((name) => spawn(() => this.#publish(name))));
    void spawn(() => this.#consume());
  }

  async verify(): Promise<void> {
    await this.#publishing;
    const healed = this.#wall();
    const problem = await converge(this.#environment, async () => {
      for (const [id, { at, endedBy, firings }] of this.#schedules) {
        const hasFired = firings.values().some(({ time }) => at !== undefined || time > healed);
        if (endedBy === Infinity && !hasFired) return `${id} does not fire`;
      }
    });
    if (problem !== undefined) fail(problem);
    // Every message up to here is consumed before the check, so that it sees a late duplicate.
    const { last_seq: last } = (await this.#client.api(`STREAM.INFO.${STREAM}`)).state;
    const unread = await converge(this.#environment, async () => {
      const { ack_floor: floor } = await this.#client.api(`CONSUMER.INFO.${STREAM}.${CONSUMER}`);
      const next = await this.#client.get(STREAM, { seq: floor.stream_seq + 1, next_by_subj: TARGET });
      return next !== undefined && next.sequence <= last ? `${next.sequence} is not consumed` : undefined;
    });
    if (unread !== undefined) fail(unread);
    this.#isOver = true;
    for (const [id, schedule] of this.#schedules) check(id, schedule);
  }

  /** Each client has its own subjects, so it knows which schedule a publish ends. */
  async #publish(name: string): Promise<void> {
    const client = new Client(this.#environment, name);
    const { random } = client;
    const own: Schedule[] = [];
    for (let i = 1; this.#environment.isFaulty(); i++, await client.pause(300)) {
      const id = `${name}${i}`;
      const [ended] = own.length > 0 && random.chance(0.25) ? own.splice(random.below(own.length), 1) : [];
      const subject = ended?.subject ?? `timers.東.${id}`;
      const end = async (to: string, size?: number, headers?: Headers) => {
        const { seq, error } = await client.publish(to, id, size, headers);
        if (error !== undefined) fail(`${id} is refused: ${error.description}`);
        if (ended !== undefined) ended.endedBy = seq;
      };
      if (ended !== undefined && random.chance(0.6)) {
        const cancellation = { "Nats-Scheduler": subject, "Nats-Schedule-Next": "purge" };
        await (random.chance(0.5) ? end(subject) : end("timers.cancelled", undefined, cancellation));
        continue;
      }
      const at = random.chance(0.8) ? this.#wall() + random.between(-500, 4_000) : undefined;
      const pattern = at === undefined ? random.pick(REPEATING) : `@at ${new Date(at).toISOString()}`;
      const schedule = { subject, at, endedBy: Infinity, firings: new Map() };
      this.#schedules.set(id, schedule);
      own.push(schedule);
      this.#environment.note(`${id} is ${pattern}`);
      const size = at === undefined ? undefined : randomSize(random);
      await end(subject, size, { "Nats-Schedule": pattern, "Nats-Schedule-Target": TARGET });
    }
  }

  /** An erased message leaves no trace of its firing in the store. */
  async #consume(): Promise<void> {
    const client = this.#client;
    for (; !this.#isOver; await client.pause(50)) {
      for (const { reply, data, headers } of await client.pull(STREAM, CONSUMER, { batch: 50 }, 100)) {
        const { sequence } = parseAckSubject(reply);
        const time = Number(BigInt(reply.split(".")[7]!) / BigInt(NANOS_PER_MILLI));
        const next = headers.get("Nats-Schedule-Next")!;
        this.#environment.note(`${idOf(data)} has fired as ${sequence}, next ${next}`);
        this.#schedules.get(idOf(data))!.firings.set(sequence, { time, next });
        if (!this.#isQueue || client.random.chance(0.5)) {
          await client.tryApi(`STREAM.MSG.DELETE.${STREAM}`, { seq: sequence });
        } else client.send(reply, "", "+ACK");
      }
    }
  }

  #wall(): Millis {
    return Number(this.#environment.clock.wall() / BigInt(NANOS_PER_MILLI));
  }
}

/** No firing precedes the time that the schedule or its previous firing has set, or follows the schedule's end. */
function check(id: string, { at, endedBy, firings }: Schedule): void {
  let due = at ?? 0;
  for (const [sequence, { time, next }] of [...firings].sort(([a], [b]) => a - b)) {
    if (sequence > endedBy) fail(`${id} has fired as ${sequence}, after ${endedBy} had ended it`);
    if (time < due) fail(`${id} has fired as ${sequence} at ${time}, but was next due at ${due}`);
    if ((next === "purge") !== (at !== undefined)) fail(`${id} has fired as ${sequence} with the next time ${next}`);
    due = at === undefined ? Date.parse(next) : Infinity;
    if (!(due > time)) fail(`${id} has fired as ${sequence} at ${time}, and is next due at ${next}`);
  }
}

function fail(problem: string): never {
  throw new Violation("schedules fire exactly once", problem);
}

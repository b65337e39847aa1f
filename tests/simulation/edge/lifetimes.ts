/**
 * Begins lifetimes of every kind, and checks by the true time that none ends early and that they do end. While all clocks
 * are right, nothing is read or delivered after its lifetime plus the margin, also after all nodes were down.
 */
import { millisFromNanos } from "../../../src/protocol/units.ts";
import { type MqttWire, PERSISTENT } from "../../support/mqtt/mqtt_wire.ts";
import { Violation } from "../simulation.ts";
import { type Client, type Reply, succeeded } from "./client.ts";
import type { EdgeSimulation } from "./edge_simulation.ts";

const SECONDS = 6;
/** The precision of the cluster's time. */
const MARGIN = 1_000;

/** Both return `undefined` if the server has not answered. */
interface Kind {
  /** Returns something true if the lifetime has begun. It may return what `lasts` needs. */
  begin(client: Client, name: string): Promise<Reply>;
  lasts(client: Client, name: string, begun: Reply): Promise<boolean | undefined>;
  /** It ends at a point in time, which a standalone server can only take from its own clock. */
  readonly isAbsolute?: true;
  /** `lasts` reads a message. */
  readonly isRead?: true;
}

const STREAMS = {
  AGED: { subjects: ["aged"], max_age: SECONDS * 1e9 },
  INDEXED: { subjects: ["indexed.*"], max_age: SECONDS * 1e9, allow_msg_ttl: true },
  TIMED: { subjects: ["timed.>"], allow_msg_ttl: true, allow_msg_schedules: true, duplicate_window: SECONDS * 1e9 },
};

async function exists(client: Client, stream: string, request: object): Promise<boolean | undefined> {
  const reply = await client.api(`STREAM.MSG.GET.${stream}`, request);
  return reply?.message !== undefined ? true : reply?.error.err_code === 10037 ? false : undefined;
}

function message(stream: string, subject: string, headers = ""): Kind {
  return {
    isRead: true,
    begin: async (client) => succeeded(await client.request(subject, "x", headers)),
    lasts: (client, _, { seq }) => exists(client, stream, { seq }),
  };
}

function endTime({ sim }: Client): string {
  return new Date(millisFromNanos(sim.clock.wall()) + SECONDS * 1_000).toISOString();
}

/** A retained message follows its SUBACK, unless the broker changes in between. */
function isRetained(client: Client, topic: string): Promise<boolean | undefined> {
  return client.mqtt(`reader of ${topic} at ${Math.round(client.sim.clock.now())}`, {}, async (wire: MqttWire) => {
    return (await wire.subscribe(topic))[0] === 1 ? (await wire.drain()).length > 0 : undefined;
  });
}

const KINDS: Readonly<Record<string, Kind>> = {
  "max_age": message("AGED", "aged"),
  "max_age beside TTLs": message("INDEXED", "indexed.a"),
  "TTL": message("TIMED", "timed.ttl", `Nats-TTL: ${SECONDS}s\r\n`),
  "message id": {
    begin: async (client, name) => succeeded(await client.request("timed.id", "x", `Nats-Msg-Id: ${name}\r\n`)),
    async lasts(client, name) {
      const reply = succeeded(await client.request("timed.id", "x", `Nats-Msg-Id: ${name}\r\n`));
      return reply && reply.duplicate === true;
    },
  },
  "schedule": {
    isAbsolute: true,
    async begin(client, name) {
      const headers = `Nats-Schedule: @at ${endTime(client)}\r\nNats-Schedule-Target: timed.fired.${name}\r\n`;
      return succeeded(await client.request(`timed.schedule.${name}`, "x", headers));
    },
    async lasts(client, name) {
      const hasFired = await exists(client, "TIMED", { last_by_subj: `timed.fired.${name}` });
      return hasFired === undefined ? undefined : !hasFired;
    },
  },
  "pause": {
    isAbsolute: true,
    async begin(client, name) {
      const config = { durable_name: name, ack_policy: "explicit", pause_until: endTime(client) };
      return succeeded(await client.api(`CONSUMER.CREATE.AGED.${name}`, { stream_name: "AGED", config }));
    },
    async lasts(client, name) {
      const reply = succeeded(await client.api(`CONSUMER.INFO.AGED.${name}`));
      return reply && reply.paused === true;
    },
  },
  "inactive consumer": {
    async begin(client, name) {
      const config = { durable_name: name, ack_policy: "explicit", inactive_threshold: SECONDS * 1e9 };
      return succeeded(await client.api(`CONSUMER.CREATE.AGED.${name}`, { stream_name: "AGED", config }));
    },
    async lasts(client, name) {
      const reply = await client.api(`CONSUMER.INFO.AGED.${name}`);
      return succeeded(reply) ? true : reply?.error.err_code === 10014 ? false : undefined;
    },
  },
  "retained message": {
    isRead: true,
    begin(client, name) {
      const fields = { retain: true, properties: { messageExpiryInterval: SECONDS } };
      return client.mqtt(name, {}, async (wire) => await wire.publish(`retained/${name}`, "x", 1, fields) < 0x80);
    },
    lasts: (client, name) => isRetained(client, `retained/${name}`),
  },
  "session": {
    begin: (client, name) => client.mqtt(name, { properties: { sessionExpiryInterval: SECONDS } }, () => true),
    lasts: (client, name) => client.mqtt(name, { clean: false }, ({ connack }) => connack.sessionPresent),
  },
  "will delay": {
    begin(client, name) {
      const will = {
        topic: `last/${name}`,
        payload: "x",
        qos: 1,
        retain: true,
        properties: { willDelayInterval: SECONDS },
      };
      return client.mqtt(name, { ...PERSISTENT, will }, (wire) => (wire.drop(), true));
    },
    async lasts(client, name) {
      const isPublished = await isRetained(client, `last/${name}`);
      return isPublished === undefined ? undefined : !isPublished;
    },
  },
};

/** Pulls from a consumer of its own. A status has no JSON, and so no `name`. */
function delivery(stream: string, subject: string, headers = ""): Kind {
  return {
    isRead: true,
    async begin(client, name) {
      const config = { durable_name: name, ack_policy: "none", deliver_policy: "new" };
      await client.insist(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config });
      return succeeded(await client.request(subject, JSON.stringify({ name }), headers));
    },
    async lasts(client, name) {
      const reply = await client.api(`CONSUMER.MSG.NEXT.${stream}.${name}`, { no_wait: true });
      return reply && reply.name !== undefined;
    },
  };
}

const SERVED: Readonly<Record<string, Kind>> = {
  ...Object.fromEntries(Object.entries(KINDS).filter(([, { isRead }]) => isRead)),
  "delivery with max_age": delivery("AGED", "aged"),
  "delivery with a TTL": delivery("TIMED", "timed.ttl", `Nats-TTL: ${SECONDS}s\r\n`),
};

export class Lifetimes {
  #count = 0;

  constructor(readonly sim: EdgeSimulation) {}

  async prepare(): Promise<void> {
    for (const [name, config] of Object.entries(STREAMS)) {
      await this.sim.client.insist(`STREAM.CREATE.${name}`, { name, ...config });
    }
  }

  async run(): Promise<void> {
    const { sim } = this;
    const kinds = Object.entries(KINDS).filter(([, { isAbsolute }]) => !isAbsolute || sim.nodes.length > 1);
    const checks: Promise<void>[] = [];
    for (; sim.injectsFaults; await sim.sleep(sim.random.between(100, 900))) {
      const [title, kind] = sim.random.pick(kinds);
      checks.push(sim.spawn(() => this.#checkLasts(title, kind)));
    }
    await Promise.all(checks);
  }

  /** Once the clocks are right again, nothing outlasts its lifetime by much. */
  async checkEnds(): Promise<void> {
    const { sim, sim: { client } } = this;
    await Promise.all(
      Object.entries(KINDS).map(async ([title, kind]) => {
        let name = "";
        const begun = await sim.eventually(
          `beginning a ${title}`,
          () => kind.begin(client, name = `n${++this.#count}`),
        );
        await sim.sleep(SECONDS * 1_000 + 2 * MARGIN);
        const { lasts } = await sim.eventually(`asking for a ${title}`, async () => {
          const lasts = await kind.lasts(client, name, begun);
          return lasts === undefined ? undefined : { lasts };
        });
        if (lasts) throw new Violation("lifetimes are exact", `the ${title} of ${name} does not end`);
      }),
    );
  }

  /** All nodes lose power for longer than the lifetimes. Clients ask from the moment of the start. */
  async checkOutage(): Promise<void> {
    const { sim, sim: { client } } = this;
    const asks = await Promise.all(
      Object.entries(SERVED).map(async ([title, kind]) => {
        let name = "";
        const begun = await sim.eventually(
          `beginning a ${title}`,
          () => kind.begin(client, name = `n${++this.#count}`),
        );
        return async () => {
          // A request that gets no reply must not keep the next one from the first moment of the new leader.
          let isAnswered = false;
          await sim.eventually(`asking for a ${title} after the outage`, () => {
            sim.spawn(async () => void (await this.#checkNotServed(title, kind, name, begun) && (isAnswered = true)));
            return isAnswered;
          });
        };
      }),
    );
    sim.note("FAULT outage of all nodes");
    for (const node of sim.nodes) node.kill(true);
    await sim.sleep(SECONDS * 1_000 + 2 * MARGIN);
    for (const node of sim.nodes) node.start();
    await Promise.all(asks.map((ask) => ask()));
  }

  /** Returns whether a server has answered. */
  async #checkNotServed(title: string, kind: Kind, name: string, begun: Reply): Promise<boolean> {
    const lasts = await kind.lasts(this.sim.client, name, begun);
    if (lasts) throw new Violation("nothing expired is served", `the ${title} of ${name} is served after its end`);
    return lasts !== undefined;
  }

  async #checkLasts(title: string, kind: Kind): Promise<void> {
    const { sim, sim: { client, clock } } = this;
    const [name, start] = [`n${++this.#count}`, clock.now()];
    const begun = await kind.begin(client, name);
    if (!begun) return;
    sim.note(`the ${title} of ${name} has begun`);
    if (kind.isRead && !sim.faults.hasWrongClocks) {
      sim.spawn(async () => {
        await sim.sleep(SECONDS * 1_000 + 2 * MARGIN);
        await this.#checkNotServed(title, kind, name, begun);
      });
    }
    const end = start + SECONDS * 1_000 - MARGIN;
    await sim.sleep(end - clock.now() - sim.random.pick([300, 1_000, 3_000]));
    if (await kind.lasts(client, name, begun) !== false || clock.now() >= end) return;
    const age = Math.round(clock.now() - start);
    throw new Violation(
      "lifetimes are exact",
      `the ${title} of ${name} has ended after ${age} of ${SECONDS * 1_000} ms`,
    );
  }
}

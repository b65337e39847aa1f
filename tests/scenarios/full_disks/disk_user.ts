/** Servers on small disks that never grow, and a client that fills them. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { NatsConnection } from "../../simulation/hosts/nats_connection.ts";
import { MqttSite, type SiteNode } from "../../support/mqtt/mqtt_site.ts";
import { SocketProcess } from "../../support/virtual/socket_net.ts";
import { ProcessClock } from "../../support/virtual/virtual_clock.ts";

export const MAX_PAYLOAD = 64 * 1024;
export const DISK = 64 * MAX_PAYLOAD;
export const PAYLOAD = Buffer.alloc(MAX_PAYLOAD - 500, "x");
const RESUME_MAX = 30_000;

/** Declares a test on as many nodes as there are disk sizes. */
export function diskTest(
  name: string,
  sizes: number[],
  script: (user: DiskUser) => Promise<void>,
  streaming = "",
): void {
  Deno.test(name, async () => {
    const config = `max_payload: ${MAX_PAYLOAD}\n${sizes.length === 1 ? streaming : ""}`;
    const site = new MqttSite({ nodes: sizes.length as 1 | 3, config, streaming });
    site.nodes.forEach((node, i) => {
      node.files.capacity = sizes[i]!;
      node.onDisk = (files) => files.reportsSpace = true;
    });
    await site.run(() => script(new DiskUser(site))).catch((error) => {
      for (const { name, log, fatal, files } of site.nodes) {
        console.error(name, fatal ?? "", `${files.used} of ${files.capacity} bytes`, log.lines.slice(-12));
      }
      throw error;
    });
  });
}

export class DiskUser {
  readonly #connections = new WeakMap<object, NatsConnection>();
  #count = 0;

  /** By default it connects to the first node that runs. */
  constructor(readonly site: MqttSite, readonly node?: SiteNode) {}

  get nats(): NatsConnection {
    const { net, clock, nodes } = this.site;
    const { server, host } = this.node ?? nodes.find(({ server }) => server !== undefined)!;
    const network = new SocketProcess(net, "client", "10.2.0.1", new ProcessClock(clock));
    const known = this.#connections.get(server!) ??
      new NatsConnection(`c${++this.#count}`, network, { host, port: 4222 }, clock);
    this.#connections.set(server!, known);
    return known;
  }

  // deno-lint-ignore no-explicit-any
  async request(subject: string, body: Uint8Array | string = "", headers = ""): Promise<any> {
    const reply = await this.nats.request(subject, Buffer.from(body), 5_000, headers);
    if (reply.kind !== "reply") return { error: { description: reply.kind } };
    return JSON.parse(Buffer.from(reply.payload).toString() || "{}");
  }

  async api(subject: string, request?: object) {
    const reply = await this.request(`$JS.API.${subject}`, JSON.stringify(request));
    assert.equal(reply.error, undefined, subject);
    return reply;
  }

  /** Creates the stream with the subjects `<name>.*`. */
  createStream(name: string, config: object = {}) {
    return this.api(`STREAM.CREATE.${name}`, { name, subjects: [`${name}.*`], ...config });
  }

  async count(stream: string): Promise<number> {
    return (await this.api(`STREAM.INFO.${stream}`)).state.messages;
  }

  /** Returns whether it is stored. Only a lack of space may refuse it. */
  async publish(subject: string, body: Uint8Array | string = PAYLOAD, headers = ""): Promise<boolean> {
    const { error } = await this.request(subject, body, headers);
    if (error !== undefined) assert.match(error.description, /no space left/);
    return error === undefined;
  }

  /** Repeats `publish` until it has been refused for two seconds. Returns how often it has succeeded. */
  async fill(publish: (number: number) => Promise<boolean>): Promise<number> {
    let stored = 0;
    for (let refusals = 0; refusals < 4; await this.site.sleep(refusals > 0 ? 500 : 10)) {
      if (await publish(stored)) [stored, refusals] = [stored + 1, 0];
      else refusals++;
    }
    return stored;
  }

  /** Fills the disks with `<stream>.many`, between which a few `<stream>.few` keep a part of every file alive. */
  fillStream(stream: string): Promise<number> {
    return this.fill(async (number) => {
      if (number % 2 === 0) await this.publish(`${stream}.few`, "x");
      return await this.publish(`${stream}.many`);
    });
  }

  async soon(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
    for (const end = this.site.clock.now() + RESUME_MAX; !await isDone(); await this.site.sleep(250)) {
      assert.ok(this.site.clock.now() < end, `${what} takes more than ${RESUME_MAX} ms`);
    }
  }

  /** Waits until a quarter of the usual disk has been stored in the stream's subject `again`. */
  async expectResumed(stream: string): Promise<void> {
    let stored = 0;
    const publish = async () => (await this.request(`${stream}.again`, PAYLOAD)).error === undefined;
    await this.soon("resuming", async () => (stored += Number(await publish())) * MAX_PAYLOAD >= DISK / 4);
  }

  /** Another program takes all free space. */
  takeRest({ files }: SiteNode): void {
    const file = files.open("/other", { mode: "create" });
    file.writeAt(new Uint8Array(files.capacity - files.used), file.size());
    file.close();
  }
}

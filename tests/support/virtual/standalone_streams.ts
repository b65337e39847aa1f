/** A standalone JetStream server on a virtual clock and disk, with one client. */
import assert from "node:assert/strict";
// Virtual time does not wait for a module that the server loads on demand.
import "../../../src/server/jetstream/mod.ts";
import type { RunningServer } from "../../../src/compose/serve.ts";
import { MemoryFiles, randomSurvival } from "./memory_files.ts";
import type { SeededRandom } from "../seeded_random.ts";
import { VirtualServer, VirtualServers } from "./virtual_servers.ts";

// deno-lint-ignore no-explicit-any -- replies of the JetStream API
export type Reply = any;

const ARGUMENTS = ["-js", "-sd", "/data", "-c", "server.conf"];
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export class StandaloneStreams {
  readonly servers = new VirtualServers();
  readonly #client = this.servers.net.connect("client");
  #server!: VirtualServer;
  #running!: RunningServer;
  #requests = 0;

  constructor(public disk = new MemoryFiles(), public configuration = "") {}

  get log(): readonly string[] {
    return this.#server.log.lines;
  }

  async start(): Promise<this> {
    this.#server = new VirtualServer(this.servers, "server", ARGUMENTS, this.disk, this.configuration);
    this.#running = await this.servers.pass(this.#server.started);
    await this.servers.clock.advance(50);
    return this;
  }

  stop(): Promise<void> {
    return this.servers.pass(this.#running.stop());
  }

  /** `random` decides what a power loss leaves of the writes that were not synced. */
  async restart(how: "stop" | "kill" | "power loss", random?: SeededRandom): Promise<void> {
    if (how === "stop") await this.stop();
    const disk = how === "power loss" ? this.disk.afterCrash(randomSurvival(random!)) : this.disk.afterKill();
    this.#server.kill();
    this.disk = disk;
    await this.start();
  }

  /** Sends a request without letting time pass: see {@link wait}. */
  send(subject: string, text = "", headerLines: readonly string[] = []): Promise<Reply> {
    const inbox = `_INBOX.${++this.#requests}`;
    const headers = headerLines.length === 0 ? "" : ["NATS/1.0", ...headerLines, "", ""].join("\r\n");
    const { promise, resolve } = Promise.withResolvers<Reply>();
    const subscription = this.#client.subscribe(inbox, ({ buffer, payloadStart, payloadEnd, replyStart, replyEnd }) => {
      subscription.unsubscribe();
      const body = decoder.decode(buffer.subarray(payloadStart, payloadEnd));
      if (replyEnd > replyStart) resolve({ body, ackSubject: decoder.decode(buffer.subarray(replyStart, replyEnd)) });
      else resolve(body === "" ? {} : JSON.parse(body));
    });
    const to = encoder.encode(subject);
    const payload = encoder.encode(headers + text);
    this.#client.publishAs(to, to, encoder.encode(inbox), payload, 0, headers.length, payload.length);
    return promise;
  }

  /** Publishes an empty message without a reply subject. */
  publish(subject: string): void {
    this.#client.publish(encoder.encode(subject), new Uint8Array(0));
  }

  wait(replies: readonly Promise<Reply>[]): Promise<Reply[]> {
    return this.servers.pass(Promise.all(replies));
  }

  request(subject: string, text = "", headerLines: readonly string[] = []): Promise<Reply> {
    return this.servers.pass(this.send(subject, text, headerLines));
  }

  api(what: string, request?: object): Promise<Reply> {
    return this.request(`$JS.API.${what}`, request === undefined ? "" : JSON.stringify(request));
  }

  /** Creates or updates a stream, which must succeed. */
  async set(
    action: "CREATE" | "UPDATE",
    config: { readonly name: string; readonly [key: string]: unknown },
  ): Promise<Reply> {
    const reply = await this.api(`STREAM.${action}.${config.name}`, config);
    assert.equal(reply.error, undefined);
    return reply;
  }

  async state(stream: string): Promise<Reply> {
    return (await this.api(`STREAM.INFO.${stream}`)).state;
  }

  /** Returns every message as the API shows it. */
  async messages(stream: string): Promise<Reply[]> {
    const messages: Reply[] = [];
    for (;;) {
      const seq = (messages.at(-1)?.seq ?? 0) + 1;
      const { message } = await this.api(`STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
      if (message === undefined) return messages;
      messages.push(message);
    }
  }
}

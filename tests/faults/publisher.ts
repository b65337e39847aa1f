/** Publishes unique messages at a fixed rate, and records the ack latency. */
import assert from "node:assert/strict";
import { CHANNEL } from "../support/processes/publishing_load.ts";
import type { StanClient } from "../support/stan/stan_client.ts";
import { pause, type Site } from "./site.ts";

/** Milliseconds. */
const PAUSE = 10;
const WARM_UP = 1_000;
/** How long the baseline latency is measured, before any fault. */
const USUAL = 2_000;
/** The maximum latency for a publisher on a healthy host. */
const WAIT_MAX = 1_000;
/** A failover may take this many times the baseline latency, which is high on a busy machine. */
const REPLIES = 10;

export class Publisher {
  readonly acked = new Set<string>();
  readonly #failed: string[] = [];
  #longest = 0;
  /** The highest latency before the first fault. */
  #usual = 0;
  /** Publishes that began while their host was faulty do not count. */
  #faults = 0;
  #isEnding = false;
  readonly #work: Promise<unknown>;

  private constructor(readonly client: StanClient, readonly host: string) {
    this.#work = this.#publish();
  }

  /** Resolves in the steady state; the first publish is slower because it creates the channel. */
  static async start(site: Site, host: string): Promise<Publisher> {
    const publisher = new Publisher(await site.client(`publisher-${host}`, host), host);
    await pause(WARM_UP);
    publisher.#longest = 0;
    await pause(USUAL);
    publisher.#usual = publisher.#longest;
    publisher.#longest = 0;
    return publisher;
  }

  /** Marks the start or the end of a fault on its host. */
  set isFaulty(value: boolean) {
    if (this.#isFaulty !== value) this.#faults++;
  }

  get #isFaulty(): boolean {
    return this.#faults % 2 === 1;
  }

  /** Stops publishing, and resolves when every publish has a reply. */
  async stop(): Promise<void> {
    this.#isEnding = true;
    await this.#work;
    console.log(
      `publisher at ${this.host}: ${this.acked.size} acknowledged, longest wait ${this.#longest} ms, before ${this.#usual} ms`,
    );
    assert.deepEqual(this.#failed, []);
  }

  mustHaveWaitedLittle(): void {
    assert.ok(
      this.#longest <= WAIT_MAX + REPLIES * this.#usual,
      `the publisher at ${this.host} waited ${this.#longest} ms`,
    );
  }

  async #publish(): Promise<void> {
    const responses: Promise<void>[] = [];
    for (let i = 1; !this.#isEnding; i++) {
      responses.push(this.#one(`${this.client.clientId} ${i}`));
      await pause(PAUSE);
    }
    await Promise.all(responses);
  }

  async #one(text: string): Promise<void> {
    const [began, faults] = [performance.now(), this.#faults];
    try {
      await this.client.publish(CHANNEL, text);
      this.acked.add(text);
    } catch (error) {
      this.#failed.push(`${text}: ${(error as Error).message}`);
    }
    if (this.#isFaulty || faults !== this.#faults) return;
    this.#longest = Math.max(this.#longest, Math.round(performance.now() - began));
  }
}

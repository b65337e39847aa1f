/**
 * Renders each page once for all concurrent requests, and pauses after expensive ones, so that monitoring cannot
 * starve clients. A page is never older than the request that it is served to.
 */
import { type Clock, sleep } from "../ports/clock.ts";
import type { Page } from "../protocol/json/json_page.ts";
import type { Awaitable, Millis } from "../protocol/units.ts";
import { Pauses } from "../ports/time_slices.ts";

/** Returns the page for a path, or `undefined`. */
export type Pages<Result = Page> = (
  path: string,
  query: URLSearchParams,
  address?: string,
) => Awaitable<Result | undefined>;

/** A page with its body encoded: in chunks if it is large. */
export type SharedPage = Omit<Page, "body" | "parts"> & { readonly body: Uint8Array | readonly Uint8Array[] | "" };

/** A page that takes longer is followed by a pause. */
const CHEAP: Millis = 5;
/** The pause as a multiple of the rendering time, which limits a page to a 20 % duty cycle. */
const PAUSES = 4;
const PAUSE_MAX: Millis = 1_000;

/** Copying this many bytes takes about a millisecond. */
const CHUNK_BYTES = 512 * 1024;

const encoder = new TextEncoder();

export class SharedPages {
  readonly #pages: Pages;
  readonly #clock: Clock;
  /** Pages whose rendering has not started, by request. */
  readonly #waiting = new Map<string, Promise<SharedPage | undefined>>();
  /** The time at which the next rendering may start, or a promise while one is running. */
  readonly #paused = new Map<string, Millis | Promise<Millis>>();

  constructor(pages: Pages, clock: Clock) {
    this.#pages = pages;
    this.#clock = clock;
  }

  readonly page: Pages<SharedPage> = (path, query, address = "") => {
    const key = `${address} ${path}?${query}`;
    const waiting = this.#waiting.get(key);
    if (waiting !== undefined) return waiting;
    const made = this.#make(key, () => this.#pages(path, query, address));
    this.#waiting.set(key, made);
    return made;
  };

  async #make(key: string, make: () => Awaitable<Page | undefined>): Promise<SharedPage | undefined> {
    const clock = this.#clock;
    await new Promise<void>((resolve) => clock.soon(resolve));
    const pause = await (this.#paused.get(key) ?? 0) - clock.now();
    if (pause > 0) await sleep(clock, pause);
    this.#waiting.delete(key);
    const { promise, resolve } = Promise.withResolvers<Millis>();
    this.#paused.set(key, promise);
    const begun = clock.now();
    try {
      const page = await make();
      return page && { status: page.status, headers: page.headers, body: await this.#encoded(page) };
    } finally {
      const took = clock.now() - begun;
      const until = took < CHEAP ? 0 : clock.now() + Math.min(PAUSES * took, PAUSE_MAX);
      this.#paused.set(key, until);
      this.#forgetPauses();
      resolve(until);
    }
  }

  /** Encoding and sending a body both copy it, so a large one is split. */
  async #encoded({ body, parts = [body] }: Page): Promise<SharedPage["body"]> {
    if (body === "") return "";
    if (body.length < 2 * CHUNK_BYTES) return encoder.encode(body);
    const pauses = new Pauses(this.#clock);
    const chunks: Uint8Array[] = [];
    for (const part of parts) {
      for (let at = 0; at < part.length;) {
        await pauses.pause();
        const chunk = new Uint8Array(CHUNK_BYTES);
        const { read, written } = encoder.encodeInto(part.slice(at, at + CHUNK_BYTES + 1), chunk);
        chunks.push(chunk.subarray(0, written));
        at += read;
      }
    }
    return chunks;
  }

  #forgetPauses(): void {
    const now = this.#clock.now();
    for (const [key, until] of this.#paused) if (typeof until === "number" && until <= now) this.#paused.delete(key);
  }
}

/** Bcrypt on a worker thread. One comparison takes 100 ms or more, and must not delay messages. */
import type { PasswordHasher } from "../ports/password_hasher.ts";
import type { BcryptRequest, BcryptResult } from "./bcrypt.ts";

interface Waiting {
  readonly question: BcryptRequest;
  readonly resolve: (same: boolean) => void;
}

/** Returns a hasher that uses a worker thread. Keep one per process, and close it at the end. */
export function systemPasswordHasher(): PasswordHasher {
  return new BcryptThread();
}

/** Compares on the current thread. */
async function sameAsHash(question: BcryptRequest): Promise<boolean> {
  const bcrypt = await import("./bcrypt.ts");
  return await bcrypt.sameAsHash(question);
}

/**
 * `deno test` type-checks a worker's main module, which delays the first login by seconds, but not a module whose
 * address is computed. The returned module keeps the requests that arrive while it loads that one.
 */
function unchecked(module: URL): URL | string {
  if (!module.pathname.endsWith(".ts")) return module;
  const loader = `const early = [];
    onmessage = (event) => early.push(event);
    await import(new URL(${JSON.stringify(module.href)}).href);
    for (const event of early) onmessage(event);`;
  return `data:text/javascript,${encodeURIComponent(loader)}`;
}

/** Starts its worker on first use. If that fails, comparisons run on this thread in slices. */
class BcryptThread implements PasswordHasher {
  #worker: Worker | undefined;
  #failed = false;
  #lastId = 0;
  readonly #waiting = new Map<number, Waiting>();

  compare(password: string, hash: string, bytes?: Uint8Array): Promise<boolean> {
    const question = { id: ++this.#lastId, password, hash, bytes };
    if (this.#failed) return sameAsHash(question);
    return new Promise((resolve) => {
      this.#waiting.set(question.id, { question, resolve });
      this.#start().postMessage(question);
    });
  }

  close(): void {
    this.#worker?.terminate();
    this.#worker = undefined;
    for (const { resolve } of this.#waiting.values()) resolve(false);
    this.#waiting.clear();
  }

  #start(): Worker {
    if (this.#worker !== undefined) return this.#worker;
    const worker = new Worker(unchecked(new URL("./bcrypt_worker.ts", import.meta.url)), {
      type: "module",
      name: "bcrypt",
    });
    worker.onmessage = (event: MessageEvent<BcryptResult>) => {
      this.#waiting.get(event.data.id)?.resolve(event.data.same);
      this.#waiting.delete(event.data.id);
    };
    worker.onerror = (event) => {
      event.preventDefault();
      this.#failed = true;
      worker.terminate();
      for (const { question, resolve } of this.#waiting.values()) void sameAsHash(question).then(resolve);
      this.#waiting.clear();
    };
    this.#worker = worker;
    return worker;
  }
}

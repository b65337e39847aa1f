/**
 * A process that publishes sequentially to one server and prints `acked <wall clock ms> <text>` to standard error for
 * each ack. Usage: `lone_publisher.ts <url> <client id> <channel>`. It runs until it is killed.
 */
import { StanClient } from "../stan/stan_client.ts";

/** Milliseconds between two messages. The publisher probes availability and should add no load. */
const PAUSE = 50;
const ACK_TIMEOUT = 1_000;

async function main(): Promise<void> {
  const [url = "", id = "", channel = ""] = Deno.args;
  let client: StanClient | undefined;
  for (let i = 0;; i++) {
    try {
      client ??= await connected(url, `${id}-${i}`, () => client = undefined);
      await client.publish(channel, `${id} ${i}`);
      console.error(`acked ${Date.now()} ${id} ${i}`);
      await new Promise((resolve) => setTimeout(resolve, PAUSE));
    } catch {
      // This server cannot reach a leader. The next publish may succeed.
    }
  }
}

async function connected(url: string, id: string, onLost: () => void): Promise<StanClient> {
  const client = await StanClient.connect(url, id, {
    connectTimeout: 1_000,
    ackTimeout: ACK_TIMEOUT,
    maxReconnectAttempts: -1,
    reconnectTimeWait: 100,
  });
  void client.lost.then(onLost);
  return client;
}

if (import.meta.main) await main();

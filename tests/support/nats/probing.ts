/** Runs probes of a NATS client port. */
import assert from "node:assert/strict";
import type { Probe } from "../../scenarios/nats/nats_probes.ts";
import { quietConnect, RawNatsClient } from "./raw_nats_client.ts";

/** Runs one probe on a fresh connection. With `oneByOne`, each byte is sent in its own packet. */
export async function runProbe(port: number, probe: Probe, oneByOne = false): Promise<void> {
  const client = await RawNatsClient.connect(port);
  const start = probe.connect === null ? "" : quietConnect(probe.connect ?? {});
  try {
    client.repliesToPings = !oneByOne;
    assert.equal(await client.ask(start + probe.send, oneByOne), probe.expect, probe.name);
    assert.equal(client.closed, probe.closes === true, `${probe.name}: ${client.closed ? "closed" : "open"}`);
  } finally {
    await client.close();
  }
}

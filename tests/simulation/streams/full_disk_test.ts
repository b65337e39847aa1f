/** A user frees a full disk through the server alone. */
import assert from "node:assert/strict";
import type { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { failureText } from "../simulation.ts";
import { Client, jsonOf, payload } from "./client.ts";
import { simulate, StreamSimulation } from "./stream_simulation.ts";

const DISK_SIZE = 8 * 1024 * 1024;
const MESSAGE_SIZE = 100_000;

function limit(disk: MemoryFiles, size = DISK_SIZE): void {
  disk.capacity = size;
  disk.space = () => ({ free: Math.max(0, size - disk.used), size });
}

class FullDisk extends StreamSimulation {
  constructor(readonly isClustered: boolean, readonly remedy: "purge" | "delete" | "ack") {
    super(1, false);
  }

  override async run(): Promise<void> {
    const { environment, environment: { sleep } } = this;
    const raft = { segmentBytes: 200_000, snapshotBytes: 500_000, trailingBytes: 200_000, reserveBytes: 256 * 1024 };
    const flags = ["-file_slice_max_bytes", "500KB"];
    const site = this.addSite("edge", this.isClustered, { flags, raft, prepareDisk: limit });
    while (site.leader === undefined) await sleep(10);
    // The leader must stop for its followers' sake.
    if (this.isClustered && this.remedy === "purge") limit(site.leader.disk, 2 * DISK_SIZE);
    const client = new Client(environment, "user");
    await client.createStream("big", { retention: "workqueue" });
    await client.createStream("small", {});
    await client.createConsumer("big", "worker", { ack_policy: "explicit" });
    const isStored = async (subject: string, size: number) => {
      const reply = await client.request(subject, payload("m", size));
      return reply !== undefined && jsonOf(reply).error === undefined;
    };
    let stored = 0;
    for (let refused = 0; refused < 10; await sleep(refused * 300)) {
      if (await isStored("big", MESSAGE_SIZE)) [stored, refused] = [stored + 1, 0];
      else refused++;
    }
    assert.ok(stored * MESSAGE_SIZE > DISK_SIZE / 2, `only ${stored} messages fit`);
    assert.ok((await client.read("big")).length >= stored);
    if (this.remedy === "ack") {
      while ((await client.api("STREAM.INFO.big")).state.messages > 0) {
        for (const { reply } of await client.pull("big", "worker", { batch: 5 })) await client.insist(reply, "+ACK");
      }
    } else await client.api(`STREAM.${this.remedy.toUpperCase()}.big`);
    while (!await isStored("small", MESSAGE_SIZE)) await sleep(500);
  }
}

for (const isClustered of [false, true]) {
  Deno.test(`${isClustered ? "a cluster" : "a standalone server"} with full disks resumes after acks, a purge or a deletion`, async () => {
    for (const remedy of ["ack", "purge", "delete"] as const) {
      const { failure } = await simulate(new FullDisk(isClustered, remedy), false);
      assert.equal(failure && `${remedy}: ${failureText(failure)}`, undefined);
    }
  });
}

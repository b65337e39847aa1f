/** What the removal of an incomplete atomic batch must leave intact. */
import assert from "node:assert/strict";
import { MemoryFiles } from "../../../support/virtual/memory_files.ts";
import { StandaloneStreams } from "../../../support/virtual/standalone_streams.ts";

const SMALL_SLICES = "streaming { file { slice_max_bytes: 8KB, buffer_size: 4KB } }";

function member(sequence: number): string[] {
  return ["Nats-Batch-Id: b", `Nats-Batch-Sequence: ${sequence}`, ...sequence === 8 ? ["Nats-Batch-Commit: 1"] : []];
}

for (const subject of ["orders.a", "orders.*"]) {
  Deno.test(`a stream on ${subject} that held only a torn batch keeps its last sequence`, async () => {
    const server = await new StandaloneStreams(new MemoryFiles(), SMALL_SLICES).start();
    await server.set("CREATE", { name: "orders", subjects: [subject], allow_atomic: true });
    for (const text of ["1", "2", "3"]) await server.request("orders.a", text);
    await server.api("STREAM.PURGE.orders");
    const images: MemoryFiles[] = [];
    server.disk.onCall = () => void images.push(server.disk.afterKill());
    await server.wait([1, 2, 3, 4, 5, 6, 7, 8].map((i) => server.send("orders.a", "x".repeat(3_000), member(i))));
    server.disk.onCall = undefined;
    await server.stop();

    const recovered = await new StandaloneStreams(images[images.length >> 1], SMALL_SLICES).start();
    assert.ok(recovered.log.some((line) => line.includes("not completely stored")));
    await recovered.restart("stop");
    const { messages, first_seq: first, last_seq: last } = await recovered.state("orders");
    assert.deepEqual({ messages, first, last }, { messages: 0, first: 4, last: 3 });
    assert.equal((await recovered.request("orders.a", "4")).seq, 4);
    await recovered.restart("kill");
    assert.deepEqual((await recovered.messages("orders")).map(({ seq }) => seq), [4]);
    await recovered.stop();
  });
}

/** Two of three nodes are replaced by empty ones at once, and the operator does what the log says. */
import assert from "node:assert/strict";
import { Cluster } from "../../support/processes/cluster.ts";
import { eventually } from "../../support/deadline.ts";
import { scenario } from "../../support/scenario.ts";

scenario(
  "a majority that lost its disks: log and page name what is left and the command that brings it back",
  async (fixture) => {
    const cluster = await Cluster.ofThree(fixture, "embedded");
    const client = await fixture.client(cluster.url, "me");
    await client.publishMany("foo", 20);
    client.abandon();
    const holds = (id: string, count: number) =>
      eventually(
        async () => (await cluster.nodes.get(id)!.page())?.total_msgs === count || undefined,
        `${count} messages on ${id}`,
      );
    await holds("b", 20);
    const left = cluster.nodes.get("b")!;
    for (const id of ["a", "c"]) await cluster.nodes.get(id)!.process.kill();
    await eventually(
      async () => (await left.fetch<{ leader: string }>("/streaming/clusterz"))?.leader === "" || undefined,
      "no leader on b",
    );
    for (const id of ["a", "c"]) {
      for (const folder of ["store", "log"]) Deno.removeSync(`${fixture.folder}/${folder}-${id}`, { recursive: true });
      cluster.start(id);
    }
    const said =
      /a and c respond, but came with empty disks\. What is left is on node b \(term \d+, log up to entry \d+, 20 messages\)/;
    for (const id of ["a", "b", "c"]) {
      const [line] = await cluster.nodes.get(id)!.process.line(new RegExp(`^.*${said.source}`));
      assert.match(line, /\[WRN\] STREAM: no leader: waiting for a majority/);
      const page = await cluster.nodes.get(id)!.read<{ alarms: string[] }>("/streaming/clusterz");
      assert.match(page.alarms.join("\n"), said);
    }

    const [, flag, members] = /run its command line once with (-\S+) (\S+) in front/.exec(
      left.process.lines.join("\n"),
    )!;
    await left.process.terminate();
    const forced = fixture.launch([flag!, members!, ...left.process.args]);
    assert.equal(await forced.exit(), 0, forced.tail());
    cluster.start("b");
    for (const id of ["a", "b", "c"]) await holds(id, 20);
    await (await fixture.client(cluster.url, "me")).publish("foo", "21");
  },
);

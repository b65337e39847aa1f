/** A host that is replaced or restored loses no reading to the packet identifiers that its predecessor left at the remote. */
import assert from "node:assert/strict";
import { backup } from "../../../src/commands/operator/backup/backup.ts";
import { restore } from "../../../src/commands/operator/backup/restore.ts";
import { operate } from "../../support/mqtt/backup_commands.ts";
import { type MqttSite, siteTest } from "../../support/mqtt/mqtt_site.ts";
import { bridgeTo, ScriptedRemote } from "../../support/mqtt/scripted_remote.ts";
import { MemoryFiles } from "../../support/virtual/memory_files.ts";
import { replaceDisk } from "../operations/edge_site.ts";

const OPTIONS = { mqtt: bridgeTo('out: "s/#"') };

/** A receiver as the standard describes it: a PUBLISH with an identifier that it holds is a repetition. */
async function startRemote(site: MqttSite) {
  const remote = await ScriptedRemote.listen(site);
  const state = { held: new Set<number>(), got: [] as string[], releases: 0 };
  const serve = async () => {
    for (const wire = await remote.accept(); !wire.isEnded; await site.sleep(20)) {
      for (const packet of wire.inbox.splice(0)) {
        const messageId = packet.messageId ?? 0;
        if (packet.cmd === "pingreq") wire.send({ cmd: "pingresp" });
        if (packet.cmd === "publish") {
          if (!state.held.has(messageId)) state.got.push(String(packet.payload));
          state.held.add(messageId);
          wire.send({ cmd: "pubrec", messageId });
        }
        if (packet.cmd !== "pubrel") continue;
        state.releases++;
        wire.send({ cmd: "pubcomp", messageId, reasonCode: state.held.delete(messageId) ? 0 : 0x92 });
      }
    }
  };
  void (async () => {
    for (;;) await serve();
  })();
  return state;
}

async function publish(site: MqttSite, payload: string): Promise<void> {
  assert.equal(await (await site.connect("device")).publish("s/a", payload), 0);
  await site.sleep(10_000);
}

const REPLACEMENTS: Record<string, (site: MqttSite, files: MemoryFiles) => Promise<void>> = {
  "replaced": (site) => replaceDisk(site.leader!),
  "restored": async (site, files) => {
    const node = site.leader!;
    node.kill();
    node.files = new MemoryFiles();
    node.start("-restore_mode");
    await site.until(() => node.leads && node.server !== undefined);
    await operate(site, files, restore);
    await node.restart();
  },
};

for (const [name, replace] of Object.entries(REPLACEMENTS)) {
  siteTest(`a ${name} host frees the remote's identifiers once, and a restarted one never`, OPTIONS, async (site) => {
    const [remote, files] = [await startRemote(site), new MemoryFiles()];
    await publish(site, "first");
    await operate(site, files, backup);
    await site.leader!.restart();
    await publish(site, "restarted");
    assert.ok(remote.releases < 10, `${remote.releases} releases`);
    for (let id = 1; id <= 0xffff; id++) remote.held.add(id);
    await replace(site, files);
    await publish(site, name);
    assert.equal(remote.held.size, 0);
    remote.releases = 0;
    await site.leader!.restart();
    await publish(site, "last");
    assert.deepEqual([remote.got, remote.releases < 10], [["first", "restarted", name, "last"], true]);
  });
}

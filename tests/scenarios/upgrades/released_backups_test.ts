/** The `backup` and `restore` commands of earlier releases work with this server, and these commands with those servers. */
import assert from "node:assert/strict";
import { nameOf, RELEASES } from "../../../scripts/releases.ts";
import { Feature } from "../../../src/protocol/features.ts";
import { adminClientOf, order } from "../../support/admin_client.ts";
import { ApiClient, describeStreams } from "../../support/jetstream/backup_samples.ts";
import { hasRelease, unpackRelease } from "../../support/releases.ts";
import { scenario } from "../../support/scenario.ts";

/** The last release that restores streams by publishing their messages again. */
const RELEASE = RELEASES.findLast(({ operationsVersion }) => operationsVersion < Feature.exactLoads)!;
const HOUR = 3_600e9;
const WITHOUT_INTEREST = ["--channels", "single,$JS.events,$JS.jobs"];

async function fill(client: ApiClient): Promise<void> {
  await client.create("single", { subjects: ["single"] });
  await client.publish(3, () => "single");
  for (const [name, retention] of [["events", "limits"], ["jobs", "workqueue"], ["kept", "interest"]] as const) {
    await client.create(name, { subjects: [`${name}.*`], retention });
    await client.consumer(name, "c", { ack_wait: HOUR, max_deliver: 1 });
    await client.publish(5, (i) => `${name}.${i}`);
    await client.next(name, "c");
    await client.ack(await client.next(name, "c"));
    if (name === "kept") await client.ack(await client.next(name, "c"), "-NAK");
  }
}

/** Returns the messages and the consumers' backlogs. The format of that release has no consumer sequences. */
async function contentsOf(url: string): Promise<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(await ApiClient.use(url, describeStreams)).map(([name, { messages, last, consumers }]) => {
      const backlogs = consumers.map(({ pending, undelivered }: Record<string, number>) => [pending, undelivered]);
      return [name, { messages, last, backlogs }];
    }),
  );
}

scenario(`backups pass between ${nameOf(RELEASE)} and this one, with the command of either`, async (fixture) => {
  const command = unpackRelease(fixture, RELEASE);
  const released = async (url: string, ...args: string[]) => {
    const process = fixture.launch([...args, "-nats_server", url], { command });
    return { code: await process.exit(), errors: process.tail() };
  };
  const [old, oldTarget, replayed, loaded] = await Promise.all([
    fixture.server(["-js"], { command }),
    fixture.server(["-js"], { command }),
    fixture.server(["-js"]),
    fixture.server(["-js"]),
  ]);
  const fileOf = (name: string) => `${fixture.folder}/${name}`;
  await ApiClient.use(old.url, fill);
  await adminClientOf(old.url)("backup", fileOf("first"), "--fast");
  const all = await contentsOf(old.url);
  const { kept: _kept, ...others } = all;

  await adminClientOf(loaded.url)("restore", fileOf("first"));
  assert.deepEqual(await contentsOf(loaded.url), all);

  assert.equal((await released(loaded.url, "backup", fileOf("second"), "--fast")).code, 0);
  assert.match(
    (await released(replayed.url, "restore", fileOf("second"))).errors,
    /"kept" would lose.*nothing was changed/,
  );
  assert.equal((await released(replayed.url, "restore", fileOf("second"), ...WITHOUT_INTEREST)).code, 0);
  assert.deepEqual(await contentsOf(replayed.url), others);

  await adminClientOf(loaded.url)("backup", fileOf("third"), "--fast");
  for (
    const [file, refusal] of [["third", /stream single cannot be loaded yet/], [
      "first",
      /kept would lose/,
    ]] as const
  ) {
    assert.match((await order(["restore", fileOf(file), "-nats_server", oldTarget.url])).errors, refusal);
  }
  await adminClientOf(oldTarget.url)("restore", fileOf("first"), ...WITHOUT_INTEREST);
  assert.deepEqual(await contentsOf(oldTarget.url), others);
}, { ignore: !hasRelease(RELEASE) });

for (const release of RELEASES.filter(({ operationsVersion }) => operationsVersion >= Feature.exactLoads)) {
  scenario(`backups pass between ${nameOf(release)} and this one, with the command of either`, async (fixture) => {
    const command = unpackRelease(fixture, release);
    const released = async (url: string, ...args: string[]) => {
      const process = fixture.launch([...args, "-nats_server", url], { command });
      assert.equal(await process.exit(), 0, process.tail());
    };
    const [old, oldTarget, target] = await Promise.all([
      fixture.server(["-js"], { command }),
      fixture.server(["-js"], { command }),
      fixture.server(["-js"]),
    ]);
    const [first, second] = [`${fixture.folder}/first`, `${fixture.folder}/second`];
    await ApiClient.use(old.url, fill);
    await adminClientOf(old.url)("backup", first);
    await released(target.url, "restore", first);
    await released(target.url, "backup", second);
    await adminClientOf(oldTarget.url)("restore", second);
    for (const { url } of [target, oldTarget]) assert.deepEqual(await contentsOf(url), await contentsOf(old.url));
  }, { ignore: !hasRelease(release) });
}

/** Gives this server and Mosquitto the same password file and random access files, and compares what random clients get. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { connectDevice, type Device, startMosquitto } from "../support/mqtt/mqtt_clients.ts";
import { findProgram } from "../support/processes/programs.ts";
import { type Scenario, scenario } from "../support/scenario.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { rounds } from "../support/series.ts";
import { serverInProcess } from "../support/server_in_process.ts";

const remedy = "install Debian's package mosquitto";
const [mosquitto, passwd] = ["mosquitto", "mosquitto_passwd"].map((name) => findProgram(name, { remedy }));

/** A name with `/` is left out: Mosquitto lets it reach into another client's topics, and this server does not. */
const USERS = ["ann", "b.ob", "é x", "*", "c+"];
const CLIENT_IDS = ["a", "ann", "x.y", ">", "#", "b"];
const LEVELS = ["a", "b", "", "ann", "b.ob", "*", "x.y", "é x", ">"];
const CLIENTS = 4;
const STEPS = 60;

const passwordOf = (user: string) => `${user}: pä$$`;

function filterOf(random: SeededRandom, more: readonly string[] = []): string {
  const levels = Array.from(
    { length: random.between(0, 2) },
    () => random.pick(["+", "+", ...more, random.pick(LEVELS)]),
  );
  return [...levels, ...levels.join("") === "" || random.below(2) === 0 ? ["#"] : []].join("/");
}

function accessFileOf(random: SeededRandom): string {
  const lines = (keyword: string, most: number, more?: string[]) =>
    Array.from({ length: random.between(1, most) }, () => {
      const access = random.pick(["read", "write", "readwrite", "readwrite", "deny"]);
      return `${keyword} ${access} ${random.pick(["", "", "", "$x/"])}${filterOf(random, more)}`;
    });
  const users = USERS.flatMap((user) => random.below(4) === 0 ? [] : [`user ${user}`, ...lines("topic", 3)]);
  return ["# generated", ...lines("topic", 2), "", ...users, ...lines("pattern", 5, ["%u", "%c", "%u"]), ""].join("\n");
}

/** The same seed draws the same steps, because no choice depends on a reply. */
async function history(fixture: Scenario, url: string, seed: number): Promise<string[]> {
  const random = new SeededRandom(seed);
  const events: string[] = [];
  const devices: { device: Device; filter: string }[] = [];
  const clientIds = [...CLIENT_IDS];
  for (const secret of [{ password: "wrong" }, {}]) {
    const refused = connectDevice(fixture, url, { username: random.pick([...USERS, "nobody"]), ...secret });
    events.push(await refused.then(() => "admitted", ({ code }) => `refused with ${code}`));
  }
  for (let i = 0; i < CLIENTS; i++) {
    const [clientId] = clientIds.splice(random.below(clientIds.length), 1);
    const username = random.pick([...USERS, undefined]);
    const will = { topic: random.pick(["a", "b/ann", "$x/a"]), payload: "will" };
    const login = username && { username, password: passwordOf(username) };
    const device = await connectDevice(fixture, url, { clientId: clientId!, will, ...login });
    await device.client.subscribeAsync("#", { qos: 1 });
    devices.push({ device, filter: "#" });
    events.push(`client ${i}: ${username}, ${clientId}`);
  }
  for (let step = 0; step < STEPS; step++) {
    const chosen = random.pick(devices);
    const { client } = chosen.device;
    if (random.below(6) === 0) {
      await client.unsubscribeAsync(chosen.filter);
      chosen.filter = random.pick(["#", "$x/#", filterOf(random)]);
      events.push(`subscribed: ${JSON.stringify((await client.subscribeAsync(chosen.filter, { qos: 1 }))[0]?.qos)}`);
    } else {
      const levels = Array.from({ length: random.between(1, 3) }, () => random.pick(LEVELS));
      const topic = `${random.pick(["", "", "", "$x/"])}${levels.join("/")}` || "a";
      const sent = client.publishAsync(topic, `${step}`, { qos: 1, retain: random.below(3) === 0 });
      events.push(`${topic}: ${await sent.then(() => "accepted", ({ code }) => code)}`);
    }
    for (const [i, { device }] of devices.entries()) {
      // Both brokers send what they have before they reply.
      for (const _ of "12") await device.client.unsubscribeAsync("none");
      events.push(...device.inbox.splice(0).map(({ topic, payload }) => `client ${i} got ${topic} ${payload}`).sort());
    }
  }
  return events;
}

for (let seed = 1; seed <= rounds(3, 60); seed++) {
  scenario(`Mosquitto's password file and access file have the same effect here, seed ${seed}`, async (fixture) => {
    const [passwords, access] = [`${fixture.folder}/passwords`, `${fixture.folder}/access`];
    const rules = accessFileOf(new SeededRandom(seed));
    Deno.writeTextFileSync(access, rules);
    Deno.writeTextFileSync(passwords, "");
    for (const [i, user] of USERS.entries()) {
      execFileSync(passwd!, ["-H", i % 2 === 0 ? "sha512-pbkdf2" : "sha512", "-b", passwords, user, passwordOf(user)]);
    }
    // As root, Mosquitto would change to a user that cannot read the folder.
    const settings = `user root\nset_tcp_nodelay true\npassword_file ${passwords}\nacl_file ${access}`;
    const port = await startMosquitto(fixture, mosquitto!, settings);
    const { server } = await serverInProcess(
      fixture,
      `mqtt { listen: "127.0.0.1:-1", password_file: "${passwords}", acl_file: "${access}", allow_anonymous: true }`,
    );
    const expected = await history(fixture, `mqtt://127.0.0.1:${port}`, seed);
    assert.deepEqual([rules, ...await history(fixture, server.mqttUrl, seed)], [rules, ...expected]);
  }, { ignore: mosquitto === undefined || passwd === undefined });
}

/** Logins that Mosquitto admits: passwords that are not text, and any name at an anonymous broker. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { pbkdf2Sync } from "node:crypto";
import { connectDevice, mqttUrlOf } from "../../support/mqtt/mqtt_clients.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

async function brokerWith(fixture: Scenario, mqtt: string, settings = "") {
  Deno.writeTextFileSync(
    `${fixture.folder}/server.conf`,
    `jetstream { store_dir: data }\nmqtt { port: -1, ${mqtt} }\n${settings}`,
  );
  const url = await mqttUrlOf((await fixture.server(["-c", "server.conf"])).server);
  return (username: string, password: Buffer | string) =>
    connectDevice(fixture, url, { username, password }).catch(() => undefined);
}

scenario("a password of the password file is compared as bytes", async (fixture) => {
  const [salt, password] = [Buffer.alloc(12, 7), Buffer.from("grüße", "latin1")];
  const digest = pbkdf2Sync(password, salt, 101, 64, "sha512");
  Deno.writeTextFileSync(
    `${fixture.folder}/passwords`,
    `boiler:$7$101$${salt.toString("base64")}$${digest.toString("base64")}\n`,
  );
  const logIn = await brokerWith(fixture, "password_file: passwords, allow_anonymous: true");
  const given = [password, Buffer.from("grüße\0", "latin1"), Buffer.from("gräße", "latin1"), "grüße", "gr"];
  const devices = await Promise.all([...given.map((each) => logIn("boiler", each)), logIn("stranger", password)]);
  assert.deepEqual(devices.map(Boolean), [true, true, false, false, false, false]);
});

scenario("without a password file, allow_anonymous admits any login as anonymous", async (fixture) => {
  Deno.writeTextFileSync(`${fixture.folder}/access`, "topic write open/#\nuser admin\ntopic write #\n");
  const logIn = await brokerWith(
    fixture,
    "allow_anonymous: true, acl_file: access, account: HOME",
    `accounts {
      HOME { jetstream: enabled, users: [{ user: admin, password: secret }] }
      OTHER { jetstream: enabled, users: [{ user: tenant, password: secret }] }
    }
    streaming { username: admin, password: secret }`,
  );
  const rightsOf = async (user: string, password: string) => {
    const device = await logIn(user, password);
    const may = (topic: string) => device?.client.publishAsync(topic, "", { qos: 1 }).then(() => true, () => false);
    return [await may("open/a"), await may("closed/a")];
  };
  assert.deepEqual(await rightsOf("DVES_USER", "DVES_PASS"), [true, false]);
  assert.deepEqual(await rightsOf("admin", "admin"), [true, false]);
  assert.deepEqual(await rightsOf("admin", "secret"), [true, true]);
  assert.equal(await logIn("tenant", "mistyped"), undefined);
});

scenario("a wrong login does not become no_auth_user", async (fixture) => {
  const logIn = await brokerWith(
    fixture,
    "allow_anonymous: true",
    "authorization { users: [{ user: a, password: p }] }, no_auth_user: a",
  );
  assert.deepEqual([await logIn("a", "p"), await logIn("a", "wrong"), await logIn("x", "y")].map(Boolean), [
    true,
    false,
    false,
  ]);
});

scenario("an empty password of the password file admits nobody", async (fixture) => {
  const salt = Buffer.alloc(12, 7);
  const hash = [salt, pbkdf2Sync("", salt, 101, 64, "sha512")].map((each) => each.toString("base64")).join("$");
  Deno.writeTextFileSync(`${fixture.folder}/passwords`, `empty:$7$101$${hash}\n`);
  assert.equal(await (await brokerWith(fixture, "password_file: passwords"))("empty", ""), undefined);
});

/**
 * Operators, accounts and users created by `nsc`: this server runs with its generated configuration and accepts its
 * pushes.
 */
import assert from "node:assert/strict";
import { connect, credsAuthenticator } from "@nats-io/transport-node";
import { findProgram } from "../../support/processes/programs.ts";
import { freePort } from "../../support/ports.ts";
import { type Scenario, scenario } from "../../support/scenario.ts";

const nsc = findProgram("nsc", { variable: "NSC", remedy: "go install github.com/nats-io/nsc/v2@latest makes it" });
const nats = findProgram("nats", { variable: "NATS_CLI" });

/** The folder that holds the state of `nsc`, and the port for the server. */
class Shop {
  readonly port = freePort();
  readonly #folder: string;

  constructor({ folder }: Scenario) {
    this.#folder = folder;
    this.run("add operator --generate-signing-key --sys --name shop");
    this.run(`edit operator --service-url nats://127.0.0.1:${this.port}`);
    this.run(`edit operator --account-jwt-server-url nats://127.0.0.1:${this.port}`);
    for (const [account, user] of [["SHOP", "stan"], ["OFFICE", "olga"]] as const) {
      this.run(`add account ${account}`);
      this.run(`add user -a ${account} ${user}`);
    }
  }

  run(command: string): string {
    const at = (name: string) => `${this.#folder}/nsc/${name}`;
    const { success, stdout, stderr } = new Deno.Command(nsc!, {
      args: command.split(" "),
      cwd: this.#folder,
      stdin: "null",
      env: {
        ...{ HOME: this.#folder, XDG_CONFIG_HOME: at("config"), XDG_DATA_HOME: at("data") },
        ...{ NSC_HOME: at("home"), NKEYS_PATH: at("keys"), NSC_NO_GIT_IGNORE: "true" },
      },
    }).outputSync();
    const text = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
    assert.ok(success, `nsc ${command}: ${text}`);
    return text;
  }

  credentials(account: string, user: string): string {
    return `${this.#folder}/nsc/keys/creds/shop/${account}/${user}.creds`;
  }

  /** Returns the message that the official client receives from itself with these credentials, or the error. */
  async knock(account: string, user: string): Promise<string> {
    const authenticator = credsAuthenticator(await Deno.readFile(this.credentials(account, user)));
    const client = await connect({ servers: `127.0.0.1:${this.port}`, authenticator, reconnect: false })
      .catch((cause: Error) => cause);
    if (client instanceof Error) return client.message;
    const heard = Promise.withResolvers<string>();
    client.subscribe("me", { callback: (error, message) => heard.resolve(error?.message ?? message.string()) });
    client.publish("me", user);
    return await heard.promise.finally(() => client.close());
  }

  /** Starts our server with a file that the tool has made. */
  async serve(fixture: Scenario, included: string): Promise<void> {
    const config = `include "${included}"\nstreaming { credentials: "${this.credentials("SHOP", "stan")}" }\n`;
    await Deno.writeTextFile(`${fixture.folder}/server.conf`, config);
    await fixture.launch(["-a", "127.0.0.1", "-p", String(this.port), "-c", "server.conf"]).ready();
  }
}

scenario(
  "a server runs with the configuration that nsc generates, and serves the users that nsc creates",
  async (fixture) => {
    const shop = new Shop(fixture);
    shop.run("add user -a OFFICE clerk --allow-pub orders.> --allow-sub _INBOX.>");
    shop.run("generate config --mem-resolver --config-file mem.conf");
    await shop.serve(fixture, "mem.conf");
    assert.equal(await shop.knock("OFFICE", "olga"), "olga");
    assert.match(await shop.knock("OFFICE", "clerk"), /Permissions Violation/i);
    const url = `nats://127.0.0.1:${shop.port}`;
    const client = await fixture.client(url, "me", { userCreds: shop.credentials("SHOP", "stan") });
    const subscription = await client.subscribe("orders");
    await client.publishMany("orders", 3);
    assert.equal((await subscription.take(3)).length, 3);
    await client.close();
    if (nats === undefined) return;
    const asSystem = ["-s", url, "--creds", shop.credentials("SYS", "sys"), "server", "list", "--json"];
    const { stdout } = await new Deno.Command(nats, { args: asSystem, env: { HOME: fixture.folder } }).output();
    assert.match(new TextDecoder().decode(stdout), /"connections": ?\d+/);
  },
  { ignore: nsc === undefined },
);

scenario("nsc pushes accounts to a running server, revokes users there, and removes accounts", async (fixture) => {
  const shop = new Shop(fixture);
  shop.run("generate config --nats-resolver --config-file full.conf");
  const full = `${fixture.folder}/full.conf`;
  const text = (await Deno.readTextFile(full)).replace("allow_delete: false", "allow_delete: true");
  // Streaming starts with the server, so its account must be preloaded.
  const own = /(A[A-Z2-7]{55}: \S+)/.exec(
    (shop.run("generate config --mem-resolver --config-file mem.conf"),
      await Deno.readTextFile(`${fixture.folder}/mem.conf`))
      .split('Account "SHOP"')[1]!,
  )![1]!;
  await Deno.writeTextFile(full, text.replace("resolver_preload: {", `resolver_preload: {\n${own}`));
  await shop.serve(fixture, "full.conf");
  assert.match(await shop.knock("OFFICE", "olga"), /Authorization Violation/i);
  shop.run("push --all");
  assert.equal(await shop.knock("OFFICE", "olga"), "olga");
  shop.run("revocations add-user -a OFFICE -n olga");
  shop.run("push -a OFFICE");
  assert.match(await shop.knock("OFFICE", "olga"), /Authorization Violation/i);
  shop.run("delete account OFFICE -F");
  assert.match(shop.run("push --all --prune"), /deleted 1 accounts/);
}, { ignore: nsc === undefined });

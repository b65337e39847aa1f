/**
 * Every installation method, run as a user would: in an empty folder, with an empty home, outside this repository. The
 * result serves a client with a hashed password, which exercises packages and threads too. Needs the npm registry.
 */
import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import { hashSync } from "bcryptjs";
import { RELEASE } from "../../src/config/mod.ts";
import { blocksOf, commandsOf } from "../scenarios/docs/page.ts";
import { follow, readme } from "../scenarios/docs/walkthroughs.ts";
import { deadline } from "../support/deadline.ts";
import { type Scenario, scenario } from "../support/scenario.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));

const isRepository = await Deno.stat(`${root}.git`).then(() => true, () => false);

/** A user who has only npm and Deno. */
class Newcomer {
  readonly #fixture: Scenario;
  readonly home: string;
  readonly folder: string;
  readonly #env: Readonly<Record<string, string>>;

  constructor(fixture: Scenario) {
    this.#fixture = fixture;
    this.home = `${fixture.folder}/home`;
    this.folder = `${fixture.folder}/empty`;
    for (const folder of [this.home, this.folder]) Deno.mkdirSync(folder);
    const programs = Deno.execPath().replace(/\/[^/]+$/, "");
    this.#env = {
      HOME: this.home,
      XDG_CACHE_HOME: `${this.home}/.cache`,
      DENO_DIR: `${this.home}/.cache/deno`,
      DENO_INSTALL_ROOT: `${this.home}/.deno`,
      PATH: `${this.home}/.deno/bin:${this.home}/npm/bin:${programs}:${Deno.env.get("PATH")}`,
      NPM_CONFIG_PREFIX: `${this.home}/npm`,
      // The address of a registry's mirror.
      NPM_CONFIG_USERCONFIG: Deno.env.get("NPM_CONFIG_USERCONFIG") ?? `${Deno.env.get("HOME")}/.npmrc`,
    };
  }

  /** Runs a command and returns its output. Fails if the command fails. */
  async type(program: string, ...args: string[]): Promise<string> {
    const command = new Deno.Command(program, { args, cwd: this.folder, env: this.#env, stdin: "null" });
    const hangs = () => new Error(`${program} ${args.join(" ")} does not end`);
    const { success, stdout, stderr } = await deadline(command.output(), hangs);
    const [printed, complaints] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
    assert.ok(success, `${program} ${args.join(" ")}:\n${printed}${complaints}`);
    return printed!.trim();
  }

  /** Node can replace its own process since 22.15 and 23.11, but not on Windows. */
  async #canNodeBecomeOthers(): Promise<boolean> {
    return await this.type("node", "-p", "process.execve !== undefined") === "true";
  }

  /** The test kills servers, which hangs unless a kill of the command ends the server too. */
  async passesSmokeTest(command: string): Promise<void> {
    const smoke = new Deno.Command(Deno.execPath(), { args: ["task", "smoke", command], cwd: root, stdin: "null" });
    const { success, stdout, stderr } = await deadline(smoke.output(), () => new Error("the smoke test does not end"));
    assert.ok(success, [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join(""));
  }

  /** Starts what was installed, publishes and reads, and stops it by a signal. */
  async serves(...command: string[]): Promise<void> {
    Deno.writeTextFileSync(`${this.folder}/server.conf`, configuration);
    const options = { command, cwd: this.folder, env: this.#env };
    const { server, url } = await this.#fixture.server(
      ["-c", "server.conf", "-store", "file", "-dir", "data"],
      options,
    );
    // The command may have started the server as a child process, which would outlive it.
    const pid = Number(/^\[(\d+)\]/.exec(server.lines.find((line) => line.endsWith("is ready"))!)![1]);
    this.#fixture.finally(() => endIfThere(pid));
    // Any signal that ends the command must also end the server.
    if (command[0] !== "nats-streaming-server" || await this.#canNodeBecomeOthers()) assert.equal(pid, server.pid);
    const client = await this.#fixture.client(url, "me", { user: "shop", pass: "secret" });
    await client.publish("foo", "Hello");
    const [message] = await (await client.subscribe("foo", { start: "first" })).take(1);
    assert.equal(message!.text, "Hello");
    await client.close();
    assert.equal(await server.terminate("SIGINT"), 0);
    assert.throws(() => Deno.kill(pid, "SIGCONT"), "the server has not ended with its command");
  }
}

const configuration = `
authorization {
  users: [ { user: own, password: own }, { user: shop, password: "${hashSync("secret", 4)}" } ]
}
streaming { username: own, password: own }
`;

function endIfThere(pid: number): void {
  try {
    Deno.kill(pid, "SIGKILL");
  } catch {
    // The server exited with its command.
  }
}

/** Serves the repository over HTTP. */
function published(fixture: Scenario): string {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, async ({ url }) => {
    const file = await Deno.readFile(root + new URL(url).pathname.slice(1)).catch(() => undefined);
    return file === undefined ? new Response("", { status: 404 }) : new Response(file);
  });
  fixture.finally(() => server.shutdown());
  return `http://127.0.0.1:${server.addr.port}`;
}

scenario("npm install -g of a package made here", async (fixture) => {
  const user = new Newcomer(fixture);
  await user.type("git", "-C", root, "archive", "--prefix=package/", "-o", `${user.folder}/server.tgz`, "HEAD");
  await user.type("npm", "install", "-g", "./server.tgz");
  const commit = await user.type("git", "-C", root, "rev-parse", "HEAD");
  const version = await user.type("nats-streaming-server", "-v");
  assert.equal(version.split("\n")[1], `nats-streaming-deno ${RELEASE}, git commit: ${commit.slice(0, 10)}`);
  await user.serves("nats-streaming-server");
  await user.passesSmokeTest(`${user.home}/npm/bin/nats-streaming-server`);
}, { ignore: !isRepository });

scenario("the README's first command serves JetStream and the status page", async (fixture) => {
  const [start = ""] = commandsOf(blocksOf(readme.page)[0]?.text ?? "");
  const [, task = ""] = /^npx -y deno@\S+ (.*) -m 8222$/.exec(start) ?? [];
  const command = [Deno.execPath(), ...task.split(" ")];
  const { server } = await fixture.server(["-m", "-1", "-dir", `${fixture.folder}/data`], { command, cwd: root });
  const pid = Number((await server.line(/^\[(\d+)\].*is ready$/))[1]);
  fixture.finally(() => endIfThere(pid));
  const base = await server.monitorUrl();
  assert.equal((await (await fetch(`${base}/jsz`)).json()).streams, 0);
  assert.match(await (await fetch(base)).text(), /<html/);
  Deno.kill(pid, "SIGINT");
  assert.equal(await server.exit(), 0);
});

scenario("the README's commands, with the command that its install line provides", async (fixture) => {
  const user = new Newcomer(fixture);
  const [install = ""] = commandsOf(blocksOf(readme.page)[1]?.text ?? "");
  await user.type("sh", "-ec", `cd '${root}'; ${install}`);
  await follow(fixture, readme, [`${user.home}/npm/bin/nats-streaming-server`]);
}, { ignore: !isRepository });

scenario("deno install and deno run of a web address", async (fixture) => {
  const user = new Newcomer(fixture);
  const address = `${published(fixture)}/cli.ts`;
  await user.type("deno", "install", "-g", "-A", "-n", "nats-streaming-server", address);
  await user.serves("nats-streaming-server");
  Deno.removeSync(`${user.folder}/data`, { recursive: true });
  await user.serves("deno", "run", "-A", address);
});

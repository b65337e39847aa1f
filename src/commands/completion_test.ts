import assert from "node:assert/strict";
import { findProgram } from "../../tests/support/processes/programs.ts";
import type { Command, CommandIo } from "./command.ts";
import { completionOf } from "./completion.ts";

const COMMAND: object = { yes: "flag", "up-to": "value" };

const COMMANDS = [
  { name: "channel", summary: "Look after a server's channels", verbs: new Map([["ls", {}], ["purge", COMMAND]]) },
  { name: "read", summary: "Read", options: { all: "flag", count: "value" } },
] as unknown as Command[];

async function scriptFor(shell: string): Promise<string> {
  let script = "";
  const io = { print: (text: string) => void (script += text) } as unknown as CommandIo;
  await completionOf(() => Promise.resolve(COMMANDS)).run([shell], io);
  return script;
}

async function printedBy(shell: string, script: string): Promise<string> {
  // An empty directory keeps file names out of the completions.
  const cwd = Deno.makeTempDirSync();
  const { stdout } = await new Deno.Command(shell, { args: ["-c", script], cwd, env: { HOME: cwd } }).output();
  Deno.removeSync(cwd, { recursive: true });
  return new TextDecoder().decode(stdout).trim();
}

/** Returns a shell's completions for the last word. Bash treats a colon as a word. */
type Offer = (...typed: string[]) => Promise<string>;

const bash: Offer = async (...typed) => {
  const words = ["nats-streaming-server", ...typed].map((word) => `'${word}'`).join(" ");
  const ask = `COMP_WORDS=(${words}); COMP_CWORD=${typed.length}; _nats_streaming_server; echo "\${COMPREPLY[@]}"`;
  return await printedBy("bash", `${await scriptFor("bash")}\n${ask}`);
};

const fish: Offer = async (...typed) => {
  const ask = `complete -C 'nats-streaming-server ${typed.join(" ").replaceAll(" : ", ":")}'`;
  const lines = await printedBy("fish", `${await scriptFor("fish")}\n${ask}`);
  return lines.split("\n").map((line) => line.split("\t")[0]).join(" ");
};

const OFFERS: readonly (readonly [typed: string, offered: string])[] = [
  ["ch", "channel"],
  ["x", ""],
  ["channel ", "ls purge"],
  ["channel purge ", ""],
  ["channel ls --", "--help"],
  ["channel purge foo --y", "--yes"],
  ["channel purge --up-to 3 foo --y", "--yes"],
  ["-cid channel re", "read"],
  ["-p 4222 -clustered re", "read"],
  ["-store ", ""],
  ["read --count ", ""],
  ["-ns nats : //localhost : 4222 channel p", "purge"],
  ["-cluster_boot", "-cluster_bootstrap"],
];

for (const [shell, offer] of Object.entries({ bash, fish })) {
  Deno.test({
    name: `${shell} completes commands, what follows each, and a server's options`,
    ignore: findProgram(shell) === undefined,
    async fn() {
      for (const [typed, offered] of OFFERS) assert.equal(await offer(...typed.split(" ")), offered, typed);
    },
  });
}

/** Runs a shell on a pseudo-terminal and types a tab. The program prints its arguments. */
const AT_TERMINAL = `zmodload zsh/zpty
zpty terminal zsh -f -i
zpty -w terminal 'PS1=; source ./completion; nats-streaming-server() { print CALLED "$*" DONE }; print READY""NOW'
zpty -r terminal seen '*READYNOW*'
zpty -w terminal $'nats-streaming-server ch\tpu\tfoo --y\t'
zpty -r terminal seen '*CALLED*DONE*'
print -r -- "\${\${seen##*CALLED }%% DONE*}"`;

Deno.test({
  name: "zsh completes as bash does",
  ignore: findProgram("zsh") === undefined,
  async fn() {
    const script = await scriptFor("zsh");
    assert.equal(
      await printedBy("zsh", `cat > completion <<'END'\n${script}END\n${AT_TERMINAL}`),
      "channel purge foo --yes",
    );
  },
});

Deno.test("an unknown shell is refused", async () => {
  await assert.rejects(scriptFor("tcsh"), /"tcsh" is not a supported shell/);
});

/** `completion`: prints a script that completes commands and options in a shell. */
import { serverFlags, valuedFlags } from "../config/mod.ts";
import { type Command, CommandFailed, PROGRAM } from "./command.ts";
import type { OptionKinds } from "./typed_options.ts";

/**
 * The completions at one position of a command line, e.g. after `channel purge`. The empty position has the commands.
 */
interface Place {
  readonly after: string;
  /** The words of which one must follow. */
  readonly words: readonly string[];
  readonly options: OptionKinds;
}

const SHELLS: ReadonlyMap<string, (commands: readonly Command[]) => string> = new Map([
  ["bash", bashScript],
  ["zsh", zshScript],
  ["fish", fishScript],
]);

/** `commands` loads every command. */
export function completionOf(commands: () => Promise<readonly Command[]>): Command {
  return {
    name: "completion",
    usage: "(bash | zsh | fish)",
    summary: "Print a shell completion script",
    details: [
      "",
      "  bash  Add to ~/.bashrc:  source <(nats-streaming-server completion bash)",
      "  zsh   Add to ~/.zshrc:   source <(nats-streaming-server completion zsh)",
      "  fish  Once:  mkdir -p ~/.config/fish/completions",
      "               nats-streaming-server completion fish > ~/.config/fish/completions/nats-streaming-server.fish",
    ],
    verbs: new Map([...SHELLS.keys()].map((shell) => [shell, {}])),
    async run([shell = ""], io) {
      const script = SHELLS.get(shell);
      if (script === undefined) {
        throw new CommandFailed(`${JSON.stringify(shell)} is not a supported shell`, true);
      }
      io.print(script(await commands()));
      return 0;
    },
  };
}

function placesOf(commands: readonly Command[]): readonly Place[] {
  return commands.flatMap(({ name, options = {}, verbs = new Map<string, OptionKinds>() }) => [
    { after: name, words: [...verbs.keys()], options },
    ...[...verbs].map(([verb, own]) => ({ after: `${name} ${verb}`, words: [], options: own })),
  ]);
}

/** Returns the names, without dashes, of all options that take a value. */
function valuedOptions(places: readonly Place[]): readonly string[] {
  const own = places.flatMap(({ options }) => Object.keys(options).filter((name) => options[name] === "value"));
  return [...new Set([...own, ...valuedFlags()])];
}

function bashScript(commands: readonly Command[]): string {
  const places = placesOf(commands);
  const withWords = places.filter(({ words }) => words.length > 0).map(({ after }) => after);
  const offers = places.map(({ after, words, options }) => {
    const names = [...Object.keys(options), "help"].map((name) => `--${name}`);
    return `    "${after}") words="${words.join(" ")}" options="${names.join(" ")}" ;;`;
  });
  return `_nats_streaming_server() {
  local typed="\${COMP_WORDS[COMP_CWORD]}" place="" value="" word i
  local words="${commands.map(({ name }) => name).join(" ")}" options="--help --version"
  COMPREPLY=()
  for ((i = 1; i < COMP_CWORD; i++)); do
    word="\${COMP_WORDS[i]}"
    # What stands around these characters comes as words of its own.
    if [[ "$word" == [:=]* ]]; then value=1
    elif [[ -n "$value" ]]; then value=""
    elif [[ "$word" == -* ]]; then
      word="\${word#-}"
      case "\${word#-}" in ${valuedOptions(places).join("|")}) value=1 ;; esac
    else
      case "$place" in ""|${withWords.join("|")}) place="\${place:+$place }$word" ;; esac
    fi
  done
  # Without an offer the shell completes names of files.
  if [[ -n "$value" || "$typed" == [:=]* ]]; then return; fi
  case "$place" in
${offers.join("\n")}
  esac
  case "$typed" in
    --*) words="$options" ;;
    -*) words="$options ${serverFlags().map((name) => `-${name}`).join(" ")}" ;;
  esac
  COMPREPLY=($(compgen -W "$words" -- "$typed"))
}
complete -o default -F _nats_streaming_server ${PROGRAM}
`;
}

function zshScript(commands: readonly Command[]): string {
  return `(( $+functions[compdef] )) || { autoload -Uz compinit && compinit -i }
autoload -Uz bashcompinit && bashcompinit
${bashScript(commands)}`;
}

function fishScript(commands: readonly Command[]): string {
  const places = placesOf(commands);
  const withWords = places.filter(({ words }) => words.length > 0).map(({ after }) => after);
  const complete = `complete -c ${PROGRAM}`;
  const at = (place: string) => `-n '${`__nats_streaming_server_at ${place}`.trim()}'`;
  const quoted = (text: string) => `'${text.replaceAll(/['\\]/g, "\\$&")}'`;
  const valued = new Set(valuedFlags());
  return `function __nats_streaming_server_at
  set -l place
  set -l value no
  for word in (commandline -opc)[2..-1]
    if test $value = yes
      set value no
      continue
    end
    switch $word
      case '-*=*'
      case '-*'
        contains -- (string replace -r '^--?' '' -- $word) ${valuedOptions(places).join(" ")}; and set value yes
      case '*'
        contains -- "$place" '' ${withWords.join(" ")}; and set place (string trim -- "$place $word")
    end
  end
  test $value = no; and test "$place" = "$argv"
end
${
    [
      ...commands.map(({ name, summary }) => `${complete} ${at("")} -f -a ${name} -d ${quoted(summary)}`),
      ...places.flatMap(({ after, words, options }) => [
        ...words.length === 0 ? [] : [`${complete} ${at(after)} -f -a ${quoted(words.join(" "))}`],
        ...Object.entries(options).map(([name, kind]) =>
          `${complete} ${at(after)} -l ${name}${kind === "value" ? " -r" : ""}`
        ),
      ]),
      `${complete} -l help`,
      ...serverFlags().map((name) => `${complete} -o ${name}${valued.has(name) ? " -r" : ""}`),
    ].join("\n")
  }
`;
}

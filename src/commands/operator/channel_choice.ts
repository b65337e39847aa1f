/** Selects channels by comma-separated names and patterns. */
import { matches } from "../../protocol/subjects/subjects.ts";
import { CommandFailed } from "../command.ts";
import { shown } from "./table.ts";

/** `undefined`: all. */
export type ChannelChoice = readonly string[] | undefined;

export function choiceOf(text: string | undefined): ChannelChoice {
  return text?.split(",").map((each) => each.trim()).filter((each) => each !== "");
}

export function isChosen(name: string, choice: ChannelChoice): boolean {
  return choice === undefined || choice.some((pattern) => matches(pattern, name));
}

/** Throws CommandFailed if a name or pattern matches none of `names`. */
export function checkChoice(choice: ChannelChoice, names: readonly string[]): void {
  const idle = choice?.filter((pattern) => !names.some((name) => matches(pattern, name))) ?? [];
  if (choice?.length === 0) throw new CommandFailed("--channels needs names or patterns", true);
  if (idle.length > 0) throw new CommandFailed(`there is no channel ${idle.map(shown).join(", ")}`);
}

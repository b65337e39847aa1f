/** `source`: manages the sources of a stream. */
import { operatorCommand, type Verb } from "./operator_command.ts";
import { shown } from "./table.ts";

const reset: Verb = {
  name: "reset",
  usage: "<stream> <source> [--domain <name>]",
  summary: "Copy a source from its beginning, after its origin was replaced; what the origin still has is copied again",
  options: { domain: "value" },
  words: [2, 2],
  async run(call) {
    const [stream = "", source = ""] = call.words;
    call.confirm(`Copy ${shown(source)} into ${shown(stream)} from its beginning?`);
    await call.admin.ask("source.reset", { stream, source, domain: call.option("domain"), id: call.admin.newId() });
    call.tell({ reset: source }, `stream ${shown(stream)} copies ${shown(source)} from its beginning`);
  },
};

export const source = operatorCommand("source", "Manage the sources of a stream", [reset]);

/** The memory of a server without a limit, for the tests of its parts. */
import { NO_OUTPUT } from "../../../src/ports/output_pace.ts";
import { MemoryBudget } from "../../../src/protocol/memory_budget.ts";
import { type AdmissionDependencies, MemoryAdmission } from "../../../src/server/memory/admission.ts";
import { Machine } from "../../../src/streaming/mod.ts";
import { VirtualClock } from "./virtual_clock.ts";

export function ampleMemory(budget = new MemoryBudget()): MemoryAdmission {
  return new MemoryAdmission({
    budget,
    machine: new Machine({} as ConstructorParameters<typeof Machine>[0]),
    journal: { nodeId: "" } satisfies AdmissionDependencies["journal"],
    outbound: { perform() {} },
    output: NO_OUTPUT,
    clock: new VirtualClock(),
    clustered: false,
    stored: new Map(),
  });
}

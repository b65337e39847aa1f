/** The admin command that diagnoses the server, its streams and their consumers. */
import type { Diagnosis, DiagnosisScope } from "../../protocol/monitoring/diagnosis.ts";
import type { Refusal } from "../../protocol/operations/outcomes.ts";
import type { AdminDependencies } from "./dependencies.ts";
import type { AdminHandlers } from "./handlers.ts";

export interface DoctorDependencies {
  /** Absent in a server that is assembled without monitoring. */
  readonly diagnose?: ((scope: DiagnosisScope) => Promise<Diagnosis | Refusal>) | undefined;
}

export function doctorCommands(
  { diagnose, partitions }: Partial<Pick<AdminDependencies, "partitions">> & DoctorDependencies,
): AdminHandlers {
  if (diagnose === undefined) return {};
  return {
    "doctor.info": async (request) => {
      const textOf = (field: string) => request.has(field) ? request.text(field) : "";
      const scope = { name: textOf("name"), consumer: textOf("consumer"), isSystem: request.isSystem };
      const result = await diagnose(scope);
      if ("kind" in result) return partitions?.owns(scope.name) === false ? { kind: "elsewhere" } : result;
      const { findings, ...what } = result;
      return { kind: "list", name: "findings", items: findings, what };
    },
  };
}

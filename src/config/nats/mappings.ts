/** Reads subject mappings. */
import { mappingWithHashes } from "../../protocol/accounts/account_hashes.ts";
import {
  type MappingDestination,
  refusalOfMapping,
  type SubjectMapping,
} from "../../protocol/subjects/subject_mappings.ts";
import { isValidSubject } from "./permissions.ts";
import type { NatsProblems } from "./problems.ts";
import { ConfigMap, type Entry, type Node, quoted, shownValue } from "../language/mod.ts";

const FULL_WEIGHT = 100;
const NO_DESTINATION = "Expected an entry for the mapping destination";

/** Reads an account's map of mappings and omits the invalid ones. */
export function readMappings(entry: Entry, problems: NatsProblems, account = "$G"): SubjectMapping[] {
  if (!(entry.value instanceof ConfigMap)) {
    problems.wrongType(entry, "map[string]interface {}");
    return [];
  }
  const mappings: SubjectMapping[] = [];
  for (const part of entry.value.entries.values()) {
    if (!isValidSubject(part.key)) {
      problems.error(entry, `Subject ${quoted(part.key)} is not a valid subject`);
      continue;
    }
    const mapping = mappingWithHashes({ subject: part.key, destinations: readDestinations(part, problems) }, account);
    const refusal = refusalOfMapping(mapping);
    if (refusal !== undefined) problems.error(part, `Error adding mapping for ${quoted(part.key)} ${refusal}`);
    else if (mapping.destinations.length > 0) mappings.push(mapping);
  }
  return mappings;
}

type Destination = { -readonly [K in keyof MappingDestination]: MappingDestination[K] };

function readDestinations(entry: Entry, problems: NatsProblems): Destination[] {
  if (typeof entry.value === "string") return [{ subject: entry.value, weight: FULL_WEIGHT, cluster: "" }];
  if (entry.value instanceof ConfigMap) {
    return [readDestination(entry, entry.value, problems)].filter((one) => one !== undefined);
  }
  if (!Array.isArray(entry.value)) {
    problems.error(entry, NO_DESTINATION);
    return [];
  }
  return entry.value.map((node) => {
    if (node.value instanceof ConfigMap) return readDestination(node, node.value, problems);
    problems.error(node, NO_DESTINATION);
    return undefined;
  }).filter((one) => one !== undefined);
}

function readDestination(node: Node, map: ConfigMap, problems: NatsProblems): Destination | undefined {
  const destination: Destination = { subject: "", weight: 0, cluster: "" };
  for (const part of map.entries.values()) {
    const key = part.key.toLowerCase();
    if (["dest", "destination"].includes(key)) destination.subject = problems.string(part) ?? "";
    else if (key === "cluster") destination.cluster = problems.string(part) ?? "";
    else if (key === "weight") {
      const weight = readWeight(part, problems);
      if (weight === undefined) return undefined;
      destination.weight = weight;
    } else {
      problems.error(part, `Unknown field "${part.key}" for mapping destination`);
      return undefined;
    }
  }
  if (destination.subject !== "" && map.find("weight") !== undefined) return destination;
  problems.error(
    node,
    destination.subject === ""
      ? "Missing destination of mapping"
      : `Missing weight for mapping destination ${quoted(destination.subject)}`,
  );
  return undefined;
}

/** Reads a percentage, with or without `%`. */
function readWeight(part: Entry, problems: NatsProblems): number | undefined {
  const { value } = part;
  const weight = typeof value === "string" ? Number(value.replace(/%$/, "") || "x") : Number(value);
  if (typeof value !== "string" && typeof value !== "bigint") {
    problems.error(part, `Unknown entry type for weight of ${shownValue(value)}`);
    return undefined;
  }
  if (Number.isInteger(weight) && weight >= 0 && weight <= FULL_WEIGHT) return weight;
  problems.error(part, `Invalid weight ${typeof value === "string" ? quoted(value) : value} for mapping destination`);
  return undefined;
}

/** `default_js_domain`: sends the JetStream requests of an account without JetStream to another server's domain. */
import type { SubjectMapping } from "../../../protocol/subjects/subject_mappings.ts";
import { GLOBAL_ACCOUNT } from "../delivery/mod.ts";
import type { AccountOptions, EmbeddedNatsOptions } from "../embedded_nats_options.ts";

/** Returns `undefined` if the account has no default domain, or has JetStream on this server instead. */
export function defaultDomainOf(
  { name, jetStream }: AccountOptions,
  { defaultDomains = [], jetstream = false }: Pick<EmbeddedNatsOptions, "defaultDomains" | "jetstream">,
): string | undefined {
  const domain = defaultDomains.find(({ account }) => account === name)?.domain;
  const isServedHere = jetstream && (jetStream !== undefined || name === GLOBAL_ACCOUNT);
  return domain !== "" && isServedHere ? undefined : domain;
}

export function mappingsToDomain(domain: string): SubjectMapping[] {
  return [["$JS.API.>", ">"] as const, ["$KV.>", "$KV.>"] as const, ["$OBJ.>", "$OBJ.>"] as const].map((
    [subject, rest],
  ) => ({
    subject,
    destinations: [{ subject: `$JS.${domain}.API.${rest}`, weight: 100, cluster: "" }],
  }));
}

/** The permissions in a JWT, and the templates that a scoped signing key's permissions may contain. */
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { PermissionRules, SubjectRules } from "../embedded_nats_options.ts";
import { hasWhitespace, validLiteral } from "../subjects/mod.ts";

/** The number of subjects that one allow or deny list may expand to. nats-server has the same limit. */
const MAX_EXPANSIONS = 4_096;

/** The values that templates refer to. */
export interface TemplateValues {
  readonly name: string;
  readonly subject: string;
  readonly tags: readonly string[];
  readonly account: { readonly name: string; readonly key: string; readonly tags: readonly string[] };
}

/**
 * Returns the permissions among the claims, or `undefined` if there are none. With `values`, templates are expanded.
 * Throws RangeError if a template is unknown, or if a denied entry expands to no valid subject.
 */
export function rulesOf(claims: Fields, values?: TemplateValues): PermissionRules | undefined {
  const publish = subjectsOf(claims.fields("pub"), values);
  const subscribe = subjectsOf(claims.fields("sub"), values);
  const responses = claims.has("resp") ? claims.fields("resp") : undefined;
  if (publish === undefined && subscribe === undefined && responses === undefined) return undefined;
  return {
    ...(publish === undefined ? {} : { publish }),
    ...(subscribe === undefined ? {} : { subscribe }),
    ...(responses === undefined ? {} : {
      responses: {
        max: responses.number("max") || 1,
        ...(responses.number("ttl") === 0 ? {} : { expires: responses.number("ttl") / 1e6 }),
      },
    }),
  };
}

function subjectsOf(claims: Fields, values: TemplateValues | undefined): SubjectRules | undefined {
  const [allow, deny] = [claims.texts("allow"), claims.texts("deny")];
  if (allow.length + deny.length === 0) return undefined;
  if (values === undefined) return { allow, deny };
  const allowed = expandAll(allow, values, () => {});
  const denied = expandAll(deny, values, (entry) => {
    throw new RangeError(`the denied subject ${JSON.stringify(entry)} does not expand to a subject for this user`);
  });
  // An empty allow list would allow everything.
  return { allow: allowed, deny: allow.length > 0 && allowed.length === 0 ? [...denied, ">"] : denied };
}

/** Expands each entry once per combination of tag values. `onInvalid` is called for an entry that loses an expansion. */
function expandAll(entries: readonly string[], values: TemplateValues, onInvalid: (entry: string) => void): string[] {
  const all: string[] = [];
  for (const entry of entries) {
    let expansions = [""];
    // The parts at odd positions are the contents of templates.
    for (const [index, part] of entry.split(/\{\{([^}]+)\}\}/).entries()) {
      const found = index % 2 === 0 ? [part] : evaluate(part.trim(), values);
      const usable = index % 2 === 0 ? found : found.filter((value) => !hasWhitespace(value));
      if (usable.length === 0 || usable.length < found.length) onInvalid(entry);
      if (usable.length > 1 && all.length + expansions.length * usable.length > MAX_EXPANSIONS) {
        throw new RangeError(`the permission templates expand to more than ${MAX_EXPANSIONS} subjects`);
      }
      expansions = expansions.flatMap((before) => usable.map((value) => before + value));
    }
    const valid = expansions.filter((each) => each.split(" ").every(validLiteral));
    if (valid.length < expansions.length) onInvalid(entry);
    all.push(...valid);
  }
  return all;
}

function evaluate(template: string, { name, subject, tags, account }: TemplateValues): readonly string[] {
  const call = template.toLowerCase();
  if (call === "name()") return [name];
  if (call === "subject()") return [subject];
  if (call === "account-name()") return [account.name];
  if (call === "account-subject()") return [account.key];
  const tag = /^(account-)?tag\((.*)\)$/.exec(call);
  if (tag === null) throw new RangeError(`the permission template ${JSON.stringify(template)} is unknown`);
  const prefix = `${tag[2]}:`;
  return (tag[1] === undefined ? tags : account.tags).filter((each) => each.startsWith(prefix))
    .map((each) => each.slice(prefix.length));
}

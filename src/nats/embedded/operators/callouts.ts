/** What auth callout has in common in a configuration file and in operator mode. */
import type { Clock } from "../../../ports/clock.ts";
import type { Jwt } from "../../../protocol/accounts/nats_jwt.ts";
import type { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { Awaitable } from "../../../protocol/units.ts";
import type { Callout, CalloutExchange, CalloutHost } from "../callout/mod.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Admission, ConnectionType, ServerKey } from "../security/mod.ts";
import { Permissions, withoutSecrets } from "../security/mod.ts";
import { CALLOUT_INBOX, CALLOUT_SUBJECT } from "../subjects/mod.ts";
import { rulesOf, type TemplateValues } from "./user_rules.ts";

export class Callouts {
  readonly #host: CalloutHost;
  readonly #key: ServerKey | undefined;
  readonly #refused: (callout: Callout, reason: string) => void;
  #exchange: Promise<CalloutExchange> | undefined;

  /** `refused` publishes the events of a refusal. */
  constructor(host: CalloutHost, key: ServerKey | undefined, refused: (callout: Callout, reason: string) => void) {
    this.#host = host;
    this.#key = key;
    this.#refused = refused;
  }

  /** Asks the service. `grant` applies the JWT that it issues, now and whenever the accounts change. */
  async admit(callout: Callout, grant: (user: Jwt) => Awaitable<Admission | string>): Promise<Admission | undefined> {
    const key = this.#key;
    if (key === undefined) return this.refuse(callout, "Auth callout takes effect with the next start");
    this.#exchange ??= import("../callout/mod.ts").then(({ CalloutExchange }) => new CalloutExchange(this.#host, key));
    const user = await (await this.#exchange).ask(callout);
    if (typeof user === "string") return this.refuse(callout, user);
    const review = async (): Promise<Admission | undefined> => {
      const granted = await grant(user);
      return typeof granted === "string" ? this.refuse(callout, granted) : { ...granted, review };
    };
    return await review();
  }

  refuse(callout: Callout, reason: string): undefined {
    const redacted = withoutSecrets(reason, callout.attempt.request);
    callout.attempt.explain?.(redacted.replaceAll(/\p{Cc}/gu, " ").slice(0, 512));
    this.#refused(callout, reason);
  }

  close(): void {
    void this.#exchange?.then((exchange) => exchange.close());
  }
}

export interface RightsContext {
  readonly clock: Clock;
  readonly connectionType: ConnectionType;
  readonly reserved: string | undefined;
  readonly defaultPermissions: PermissionRules | undefined;
  /** Set if a scoped signing key has issued the user. */
  readonly scope?: { readonly rights: Fields; readonly account: TemplateValues["account"] } | undefined;
}

/** Returns the rules of a stored login's claims, or `undefined` if they are invalid. */
export function recalledRules(
  claims: Fields,
  defaults: PermissionRules | undefined,
  scope?: RightsContext["scope"],
): PermissionRules | undefined {
  const values = scope &&
    { name: claims.text("name"), subject: claims.text("subject"), tags: claims.texts("tags"), account: scope.account };
  try {
    return rulesOf(scope?.rights ?? claims, values) ?? defaults ?? {};
  } catch (cause) {
    if (cause instanceof RangeError) return undefined;
    throw cause;
  }
}

/** In the service's account no user may send requests, and only the service may read them or respond. */
export function inCalloutAccount(admission: Admission, isService: boolean, clock: Clock): Admission {
  const denying = (rules: PermissionRules, side: "publish" | "subscribe", ...subjects: string[]): PermissionRules => ({
    ...rules,
    [side]: { ...rules[side], deny: [...rules[side]?.deny ?? [], ...subjects] },
  });
  const shown = denying(admission.permissions?.rules ?? {}, "publish", CALLOUT_SUBJECT);
  const inboxes = `${CALLOUT_INBOX}>`;
  const rules = isService ? shown : denying(denying(shown, "publish", inboxes), "subscribe", CALLOUT_SUBJECT, inboxes);
  return { ...admission, permissions: new Permissions(rules, clock, shown) };
}

/** Whether a user's claims admit a connection, and what they grant. Loaded with the operator mode. */
import type { Claims } from "../../../protocol/accounts/nats_jwt.ts";
import { Fields } from "../../../protocol/json/unchecked_fields.ts";
import type { PermissionRules } from "../embedded_nats_options.ts";
import type { Admission, ConnectionType, LoginAttempt } from "../security/mod.ts";
import { Permissions, PROXY_REQUIRED, withoutReserved } from "../security/mod.ts";
import { isAddressWithin } from "./address_ranges.ts";
import type { RightsContext } from "./callouts.ts";
import { USER_CLAIMS } from "./claim_types.ts";
import { secondsLeft } from "./times_of_day.ts";
import { rulesOf } from "./user_rules.ts";

/** Returns what the claims of a service's user grant, or the reason to refuse the connection. */
export function calloutRights(
  claims: Claims,
  attempt: LoginAttempt,
  { clock, connectionType, reserved, defaultPermissions, scope }: RightsContext,
): Pick<Admission, "permissions" | "until"> & Required<Pick<Admission, "limits">> | string {
  const invalid = USER_CLAIMS(claims.nats, "nats");
  if (invalid !== undefined) return `Error validating user JWT: ${invalid}`;
  const own = new Fields(claims.nats);
  const rights = scope?.rights ?? own;
  const restriction = refusalOfConnection(rights, attempt, connectionType);
  if (restriction !== undefined) return restriction;
  const allowedTime = secondsLeft(rights, clock.wall());
  if (allowedTime <= 0) return "Authorized user is outside of valid connect times";
  let rules: PermissionRules | undefined;
  try {
    const values = scope &&
      { name: claims.name, subject: claims.subject, tags: own.texts("tags"), account: scope.account };
    rules = rulesOf(rights, values) ?? defaultPermissions;
  } catch (cause) {
    if (cause instanceof RangeError) return `User JWT generated invalid permissions: ${cause.message}`;
    throw cause;
  }
  const untilExpiry = claims.expires === 0 ? Infinity : claims.expires * 1_000 - Number(clock.wall() / 1_000_000n);
  const left = Math.min(allowedTime * 1_000, untilExpiry);
  // nats-server ignores these limits in a response, so services may leave them at 0.
  const limit = (name: string) => rights.number(name) > 0 ? rights.number(name) : Infinity;
  return {
    permissions: rules && new Permissions(reserved === undefined ? rules : withoutReserved(rules, reserved), clock),
    limits: { maxSubscriptions: limit("subs"), maxPayload: limit("payload") },
    ...(left === Infinity ? {} : { until: clock.now() + left }),
  };
}

/** Returns why a user's claims do not allow this connection, if they do not. */
export function refusalOfConnection(
  rights: Fields,
  { address = "", isProxied }: LoginAttempt,
  type: ConnectionType,
): string | undefined {
  if (rights.isSet("proxy_required") && isProxied !== true) return PROXY_REQUIRED;
  if (!allowsType(rights, type)) return `the user's "allowed_connection_types" lacks ${type}`;
  const ranges = rights.texts("src");
  const isAllowed = ranges.length === 0 || ranges.some((range) => isAddressWithin(address, range));
  return isAllowed ? undefined : 'the address is outside the user\'s "src"';
}

export function allowsType(rights: Fields, type: ConnectionType): boolean {
  const types = rights.texts("allowed_connection_types");
  return types.length === 0 || types.some((each) => each.toUpperCase() === type);
}

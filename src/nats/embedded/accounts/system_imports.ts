/** The services that every account implicitly imports from the system account. */
import type { AccountExport, AccountImport } from "../../../protocol/accounts/imports_exports.ts";

/** The system account has these exports, unless its JWT has an export that covers them. */
export const SYSTEM_EXPORTS: readonly AccountExport[] = ["CONNZ", "STATZ"].map((page) => ({
  ...{ kind: "service", subject: `$SYS.REQ.ACCOUNT.*.${page}`, accountToken: 4, manyReplies: true },
}));

/** Each account may request its own data. An explicit import of the same subject takes precedence. */
export function systemImports(
  name: string,
  system: string,
  own: readonly AccountImport[],
): AccountImport[] {
  const pages = [["ACCOUNT.PING", "CONNZ"], ["SERVER.PING", "CONNZ"], ["ACCOUNT.PING", "STATZ"]] as const;
  return pages.map(([whom, page]): AccountImport => ({
    ...{
      kind: "service",
      account: system,
      subject: `$SYS.REQ.ACCOUNT.${name}.${page}`,
      to: `$SYS.REQ.${whom}.${page}`,
    },
  })).filter(({ to }) => !own.some((other) => other.kind === "service" && other.to === to));
}

/** The names that a platform allows for files and directories. */

/** Separators, wildcards, the mark of a data stream and control characters. A final dot or space is dropped. */
// deno-lint-ignore no-control-regex
const WINDOWS_SPECIAL = /[\\:*?"<>|\x01-\x1f]|[. ]$/;
/** Before Windows 11, these are devices in every directory and with any extension. */
const WINDOWS_DEVICE = /^(con|prn|aux|nul|conin\$|conout\$|clock\$|(com|lpt)[0-9¹²³]) *(\.|$)/i;

/** Whether `system` takes `name` for the name of one directory entry. */
export function isEntryName(name: string, system: string = Deno.build.os): boolean {
  if (name === "" || name === "." || name === ".." || /[/\0]/.test(name)) return false;
  return system !== "windows" || !(WINDOWS_SPECIAL.test(name) || WINDOWS_DEVICE.test(name));
}

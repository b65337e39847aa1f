/** Legal channel names that some file system refuses, or takes for a path, a device or another name. */
export const AWKWARD_NAMES: readonly string[] = [
  ...["plant", "plant\\line1", "\\root", "plant\\", "C:", "C:\\x", "a:stream", "user|1", "why?", 'say"so', "a<b"],
  ...["con", "NUL", "aux.orders", "com1", "LPT¹.x", "conin$", "bell\x07", "100%", "100%25", "PLANT~1"],
  ...["caf\u00e9", "cafe\u0301", "\u212bngstr\u00f6m", "\ud55c\uae00", "\u{1f600}", "SERVER.DAT", "server.dat.new"],
  ...["x".repeat(255), "|".repeat(255), "|".repeat(254) + "?", "\u00fc".repeat(127), "Long|".repeat(16)],
];

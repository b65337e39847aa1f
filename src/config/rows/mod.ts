/**
 * All options, each as a row that defines its names, default, bounds, behaviour in a reload and documentation.
 * Knows names, kinds and sentences.
 * Must not know how options are read or used.
 */
export { clusterRows } from "./cluster_rows.ts";
export { NATS_KEY_REMEDIES, UNSUPPORTED_NATS_KEYS } from "./nats_block_rows.ts";
export {
  getField,
  HELP_SECTIONS,
  type KeyGroup,
  type OptionField,
  type OptionRow,
  setField,
  settingOf,
  type ValueKind,
} from "./option_row.ts";
export { canonicalKey, OPTION_ROWS, rowOfFlag, rowOfKey, serverFlags, valuedFlags } from "./option_rows.ts";
export { channelLimitRows, limitRows } from "./limit_rows.ts";
export { fileStoreRows } from "./store_rows.ts";

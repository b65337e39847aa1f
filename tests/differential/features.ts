/** The generators of histories, by feature. Each has its own seeds, so a new one changes no existing history. */
import { consumerResetHistory, lateAckHistory } from "./consumer_reset_generator.ts";
import { generateHistory } from "./generator.ts";
import type { History } from "./history.ts";
import { generatePublishHistory } from "./publish_generator.ts";
import { generateScheduleHistory } from "./schedule_generator.ts";
import { spelledHistory } from "./spellings.ts";

export const FEATURES: ReadonlyMap<string, (seed: number, length: number) => History> = new Map([
  ["core", generateHistory],
  ["reset", consumerResetHistory],
  ["late-acks", lateAckHistory],
  ["publish", generatePublishHistory],
  ["schedules", generateScheduleHistory],
  ["spellings", spelledHistory],
]);

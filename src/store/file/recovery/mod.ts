/**
 * Recovery at startup: reads the files of the previous run, and repairs, rejects or reports the corrupt ones.
 * Knows what a crash can leave behind, and what only corruption can.
 * Must not know how a running store goes on.
 */
export {
  type ChannelFiles,
  openClients,
  openOrCreate,
  recoverChannel,
  recoverClients,
  recoverTolerantly,
} from "./recovery.ts";
export { corruptionText, recoveryFailure } from "./recovery_failure.ts";

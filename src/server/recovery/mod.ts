/**
 * Reads the store at a start, in this order:
 *
 * 1. `server_record.ts`: the store recovers its files, and its record is checked against the configuration.
 * 2. `announced_copies.ts`: moves of messages that a crash interrupted are completed.
 * 3. The journal opens. A cluster's node ends here: its snapshot and its log have everything but the messages.
 * 4. `torn_batches.ts`: an atomic batch that a crash has cut short is removed.
 * 5. `initial_state.ts`: clients, channels, subscriptions and consumers become the machine's state.
 * 6. `stream_indexes.ts`: each account's JetStream service has its streams' indexes, message ids and counters rebuilt,
 *    and holds its requests meanwhile. Only that service imports the file, so it is not loaded without JetStream.
 *
 * This folder must not know requests, nor how a journal is opened.
 */
export { initialState, newestTimestamp } from "./initial_state.ts";
export { recordAccount, recoverStore, type StoreRecovery } from "./store_recovery.ts";

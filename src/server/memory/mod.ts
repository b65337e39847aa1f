/**
 * Keeps the state within the memory budget of `protocol/memory_budget.ts`. `holders.ts` lists who holds it,
 * `admission.ts` decides what may be added, `commits.ts` asks it for each commit that defines something, `expired_ids.ts` frees message ids, and `warnings.ts` tells
 * the operator. `member_budgets.ts` keeps the budgets of a cluster's members across leader changes.
 *
 * This folder must not know requests, nor how a journal commits.
 */
export { MemoryAdmission, NoMemory } from "./admission.ts";
export { admittedCommit } from "./commits.ts";
export { forgetExpiredIds } from "./expired_ids.ts";
export { type Holder, markersOf } from "./holders.ts";
export { recordBudgets } from "./member_budgets.ts";
export { memoryWarnings, shortageRemedy, shortageText } from "./warnings.ts";
export { type OfflineChannel, type OfflineStore, offlineStoreOf, STORE_OFFLINE } from "./offline_store.ts";

/**
 * Handles the requests of STAN clients (connect, subscribe, close) and delivers their messages.
 * Must not know which server led before, nor how requests survive a change of leader.
 */
export { DeadLetters } from "./dead_letters.ts";
export { Deliverer } from "./deliverer.ts";
export { EffectPerformer } from "./effect_performer.ts";
export { type ClientRequest, clientRequests, type RequestHandlers, Router } from "./router.ts";
export { Sessions } from "./sessions.ts";
export { Subscriptions } from "./subscriptions.ts";

/** A subscription log that stores nothing: for memory stores, and for cluster nodes, which use the Raft log instead. */
import type { SubscriptionLog } from "../ports/store.ts";

export const forgetfulSubscriptions: SubscriptionLog = {
  create(_state) {},
  update(_state) {},
  delete(_id) {},
  addPending(_id, _sequence) {},
  acknowledge(_id, _sequence) {},
  flush() {},
};

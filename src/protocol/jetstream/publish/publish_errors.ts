/** The errors of counters, atomic batches and fast batches, with nats-server's codes and texts. */
import type { ApiError } from "../api_error.ts";

function error(err_code: number, description: string, code = 400): ApiError {
  return { code, err_code, description };
}

export const PublishErrors = {
  /** A condition on a sequence that an earlier message of the same batch changes. */
  conditionWithinBatch: error(10164, "wrong last sequence"),
  incrementMissing: error(10169, "message counter increment is missing"),
  incrementWithPayload: error(10170, "message counter has payload"),
  incrementInvalid: error(10171, "message counter increment is invalid"),
  counterBroken: error(10172, "message counter is broken"),
  mirrorWithCounters: error(10173, "stream mirrors can not also calculate counters"),
  atomicSequenceMissing: error(10175, "atomic publish sequence is missing"),
  atomicIncomplete: error(10176, "atomic publish batch is incomplete"),
  atomicWithLastId: error(10177, "atomic publish unsupported header used: Nats-Expected-Last-Msg-Id"),
  atomicIdInvalid: error(10179, "atomic publish batch ID is invalid"),
  mirrorWithAtomic: error(10198, "stream mirrors can not also use atomic publishing"),
  atomicCommitInvalid: error(10200, "atomic publish batch commit is invalid"),
  atomicDuplicate: error(10201, "atomic publish batch contains duplicate message id"),
  fastDisabled: error(10205, "batch publish is disabled"),
  fastSubjectInvalid: error(10206, "batch publish pattern is invalid"),
  fastIdInvalid: error(10207, "batch publish ID is invalid"),
  fastIdUnknown: error(10208, "batch publish ID unknown"),
  mirrorWithFast: error(10209, "stream mirrors can not also use batch publishing"),
  atomicTooMany: error(10210, "atomic publish too many inflight", 429),
  fastTooMany: error(10211, "batch publish too many inflight", 429),
} as const;

export function atomicTooLarge(limit: string): ApiError {
  return error(10199, `atomic publish batch is too large: ${limit}`);
}

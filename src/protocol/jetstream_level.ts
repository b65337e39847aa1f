/** The JetStream API level, as NATS 2.11 and later define it. */
export const API_LEVEL = 1;

/** Whether a `Nats-Required-Api-Level` header with this value asks for more than this server offers. */
export function exceedsApiLevel(required: string): boolean {
  return !/^[+-]?\d+$/.test(required) || Number(required) > API_LEVEL;
}

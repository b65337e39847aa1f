/** The JetStream API level, as nats-server defines it: 4 is that of its release 2.14. */
export const API_LEVEL = 4;

/** Whether a `Nats-Required-Api-Level` header with this value asks for more than this server offers. */
export function exceedsApiLevel(required: string): boolean {
  return !/^[+-]?\d+$/.test(required) || Number(required) > API_LEVEL;
}

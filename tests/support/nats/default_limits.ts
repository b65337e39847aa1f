/** The limits of an embedded NATS server whose configuration sets none. */
import { defaultOptions, effectiveOptions, natsLimitsOf } from "../../../src/config/mod.ts";

export const DEFAULT_NATS_LIMITS = natsLimitsOf(effectiveOptions(defaultOptions(), () => undefined).nats);

/** The backpressure of the output that waits for all clients of the embedded NATS server. */
export interface OutputPace {
  /** Returns a promise if a stored message of `bytes` must not be read for a client now. The caller asks again after it. */
  wait(bytes: number): Promise<void> | undefined;
  /** Set while publishers must wait for the clients that keep reading. */
  readonly pause: Promise<void> | undefined;
}

/** The output of an external NATS server takes no memory here. */
export const NO_OUTPUT: OutputPace = { wait: () => undefined, pause: undefined };

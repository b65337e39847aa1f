/** The PostgreSQL package parses its input in an event handler, where the error for a damaged reply would end the process. */

interface Socket {
  readonly destroyed: boolean;
  emit(event: string, ...values: unknown[]): boolean;
  destroy(error: Error): void;
}

/** The private part of the package's client that reads from a socket, with or without TLS. */
interface Reading {
  readonly connection: { attachListeners(stream: Socket): void };
}

/** Returns a client whose connection fails with that error instead. */
export function containingInputErrors<T>(Client: T): T {
  return class extends (Client as new (options: object) => Reading) {
    constructor(options: object) {
      super(options);
      const attach = this.connection.attachListeners.bind(this.connection);
      this.connection.attachListeners = (stream) => attach(contained(stream));
    }
  } as T;
}

function contained(stream: Socket): Socket {
  const emit = stream.emit.bind(stream);
  stream.emit = (event, ...values) => {
    if (event !== "data") return emit(event, ...values);
    try {
      return !stream.destroyed && emit(event, ...values);
    } catch (cause) {
      stream.destroy(new Error(`the database's reply is damaged: ${(cause as Error)?.message}`, { cause }));
      return true;
    }
  };
  return stream;
}

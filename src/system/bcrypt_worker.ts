/** The worker of `bcrypt_thread.ts`, which handles one request at a time. */
import { type BcryptRequest, type BcryptResult, sameAsHash } from "./bcrypt.ts";

const scope = globalThis as unknown as {
  onmessage: (event: MessageEvent<BcryptRequest>) => void;
  postMessage(response: BcryptResult): void;
};

scope.onmessage = (event) => {
  void sameAsHash(event.data).then((same) => scope.postMessage({ id: event.data.id, same }));
};

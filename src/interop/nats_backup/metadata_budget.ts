/**
 * Bounds the configurations and consumer states of one archive, which are held in memory. A value of one byte can take
 * dozens of bytes once it is parsed, so values are counted before parsing.
 */
import { BadArchive } from "./archive_input.ts";

const BYTES_MAX = 256 * 1024 * 1024;
/** A consumer has about 30 values, and a pending message 3 or 4. */
const VALUES_MAX = 8_000_000;
const [COMMA, BRACKET, BRACE] = [0x2c, 0x5b, 0x7b];

/** Its methods throw BadArchive. */
export class MetadataBudget {
  #bytes = 0;
  #values = 0;

  takeJson(bytes: Uint8Array): void {
    this.#take(bytes, (byte) => byte === COMMA || byte === BRACKET || byte === BRACE);
  }

  takeVarints(bytes: Uint8Array): void {
    this.#take(bytes, (byte) => byte < 0x80);
  }

  takeName({ length }: { readonly length: number }): void {
    this.#add(length, 1);
  }

  #take(bytes: Uint8Array, marksValue: (byte: number) => boolean): void {
    let values = 0;
    for (let i = 0; i < bytes.length && values <= VALUES_MAX; i++) if (marksValue(bytes[i]!)) values++;
    this.#add(bytes.length, values);
  }

  #add(bytes: number, values: number): void {
    this.#bytes += bytes;
    this.#values += values;
    if (this.#bytes <= BYTES_MAX && this.#values <= VALUES_MAX) return;
    throw new BadArchive(`the configurations and consumers have more than ${VALUES_MAX} values or ${BYTES_MAX} bytes`);
  }
}

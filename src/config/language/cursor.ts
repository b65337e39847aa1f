/** A cursor over the text of a configuration file that tracks line and column. */
import { ConfigError } from "./errors.ts";

/**
 * The position of a key. The column counts bytes: from 0 on line 1 and from 1 on later lines, as operators' tools
 * expect.
 */
export interface Position {
  readonly line: number;
  readonly column: number;
}

/** Represents the end of the text, also in error messages. */
export const END = "\0";

/** Walks over `text`. All moves are by whole characters (code points). */
export class Cursor {
  readonly text: string;
  position = 0;
  /** Position of {@link #counted}, kept so that positions in ascending order cost one pass over the text. */
  #line = 1;
  #column = 0;
  #counted = 0;

  constructor(text: string) {
    this.text = text.charCodeAt(0) === 0xfeff ? text.slice(1) : text;
  }

  get atEnd(): boolean {
    return this.position >= this.text.length;
  }

  /** The character at the cursor, {@link END} at the end. */
  peek(): string {
    const code = this.text.codePointAt(this.position);
    return code === undefined ? END : String.fromCodePoint(code);
  }

  /** The UTF-16 unit `ahead` places on; empty beyond the end. Enough for syntax characters. */
  lookAhead(ahead: number): string {
    return this.text.charAt(this.position + ahead);
  }

  /** Takes the character at the cursor; {@link END} at the end, where the cursor stays. */
  take(): string {
    const character = this.peek();
    if (!this.atEnd) this.position += character.length;
    return character;
  }

  /** Advances while `test` holds for the character at the cursor, and returns the consumed text. */
  takeWhile(test: (character: string) => boolean): string {
    const start = this.position;
    while (!this.atEnd && test(this.peek())) this.position += this.peek().length;
    return this.text.slice(start, this.position);
  }

  /** Returns the line and column of `offset`. It is cheap if the offsets ascend. */
  positionOf(offset: number): Position {
    this.#count(offset);
    return { line: this.#line, column: this.#column };
  }

  /**
   * Returns a lexical error at the cursor. If the last consumed character was a newline, it names the following line.
   */
  error(reason: string): ConfigError {
    return new ConfigError(`Parse error on line ${this.lineHere()}: '${reason}'`);
  }

  lineHere(): number {
    this.#count(this.position);
    return this.#line;
  }

  #count(offset: number): void {
    if (offset < this.#counted) {
      this.#counted = 0;
      this.#line = 1;
      this.#column = 0;
    }
    for (; this.#counted < offset; this.#counted++) {
      const unit = this.text.charCodeAt(this.#counted);
      this.#column += utf8Length(unit);
      if (unit !== NEWLINE) continue;
      this.#line++;
      this.#column = 1;
    }
  }
}

const NEWLINE = 10;

/** The UTF-8 length of a UTF-16 unit; each half of a surrogate pair counts two bytes. */
function utf8Length(unit: number): number {
  if (unit < 0x80) return 1;
  return unit < 0x800 || (unit >= 0xd800 && unit < 0xe000) ? 2 : 3;
}

/** A space or tab, or a Unicode look-alike that comes with text pasted from web pages and documents. */
export function isBlank(character: string): boolean {
  return isPlainBlank(character) || LOOKS_BLANK.test(character);
}

/** A space or tab, which ends unquoted text. Other blanks may occur inside a name, but not at its ends. */
export function isPlainBlank(character: string): boolean {
  return character === " " || character === "\t";
}

const LOOKS_BLANK = /^[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]$/;

/** A line feed or carriage return. */
export function isNewline(character: string): boolean {
  return character === "\n" || character === "\r";
}

/** A character for an error text: a newline is written as an escape. */
export function shown(character: string): string {
  return character === "\n" ? "\\n" : character;
}

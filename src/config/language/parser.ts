/** Builds the tree of a configuration file from its tokens; resolves variables and included files. */
import type { Position } from "./cursor.ts";
import { variableOf } from "./environment.ts";
import { ConfigError, isSecret, openErrorText } from "./errors.ts";
import { Lexer } from "./lexer.ts";
import { joinPath, parentFolder } from "./paths.ts";
import type { Token } from "./tokens.ts";
import { ConfigMap, type Entry, type Node, type Value } from "./tree.ts";
import { parseDate, parseFloatText, parseInteger } from "./values.ts";

/** The parser's access to files and the environment. */
export interface ConfigIo {
  /**
   * Returns the text of a file, with invalid bytes mapped as in `savedText`. Throws an error with a `code` such as
   * `ENOENT` if the file cannot be read.
   */
  read(path: string): string;
  /** Returns an environment variable. Throws if it is not valid text. */
  env(name: string): string | undefined;
  /** Returns why a PEM certificate and key are unusable for TLS, or `undefined`. Absent: the pair is not checked. */
  refusalOfKeyPair?(certificate: string, key: string): string | undefined;
  /** Returns why not all certificates of a PEM text are usable, or `undefined`. Absent: they are not checked. */
  refusalOfCertificates?(pem: string): string | undefined;
  /** No server is started with the options, so files that only a start needs are not checked. */
  readonly startsNothing?: true;
  /** Whether a key is omitted if its variable is not set. Absent: no key is. */
  isOptional?(key: string): boolean;
}

/** Files that include one another deeper than this are refused. */
const MAX_INCLUDE_DEPTH = 20;
/** The depth to which environment variables may refer to each other. */
const MAX_VARIABLE_DEPTH = 20;
/** The most values that variable references may copy, which bounds memory. */
const MAX_REPEATED = 100_000;

/**
 * Reads and parses `path`. Throws {@link ConfigError} for a syntax error, or `<prefix>open …` if the file cannot be
 * read.
 */
export function parseFile(path: string, io: ConfigIo, prefix = ""): ConfigMap {
  let text: string;
  try {
    text = io.read(path);
  } catch (cause) {
    throw new ConfigError(prefix + openErrorText(path, cause), { cause });
  }
  return parseText(text, path, io);
}

/** Parses `text`. Errors name `file`, and includes are relative to its directory. Throws {@link ConfigError}. */
export function parseText(text: string, file: string, io: ConfigIo): ConfigMap {
  return new Parser(text, file, io, { includes: 0, variables: 0, repeated: { count: 0 } }).parse();
}

interface Depth {
  readonly includes: number;
  readonly variables: number;
  readonly repeated: { count: number };
}

/** A map or array that is open. */
interface Frame {
  readonly value: ConfigMap | Node[];
  /** For a map: the key whose value is being read. */
  key: { text: string; at: Position } | undefined;
}

class Parser {
  readonly #lexer: Lexer;
  readonly #file: string;
  readonly #io: ConfigIo;
  readonly #depth: Depth;
  readonly #frames: Frame[] = [{ value: new ConfigMap(), key: undefined }];

  constructor(text: string, file: string, io: ConfigIo, depth: Depth) {
    this.#lexer = new Lexer(text, file);
    this.#file = file;
    this.#io = io;
    this.#depth = depth;
  }

  parse(): ConfigMap {
    for (;;) {
      const token = this.#lexer.next();
      if (token.kind === "end") return this.#finish(token);
      this.#take(token);
    }
  }

  #finish(token: Token): ConfigMap {
    const root = this.#frame();
    if (root.key !== undefined) {
      const { text, at } = root.key;
      const place = `${this.#file}:${token.at.line}:${token.at.column}`;
      throw new ConfigError(`config is invalid (${place}): "${text}" on line ${at.line} has no value`);
    }
    return root.value as ConfigMap;
  }

  #frame(): Frame {
    return this.#frames[this.#frames.length - 1] as Frame;
  }

  #take(token: Token): void {
    switch (token.kind) {
      case "key":
        this.#frame().key = token;
        return;
      case "include":
        return this.#include(token);
      case "variable":
        return this.#variable(token);
      case "map start":
        this.#frames.push({ value: new ConfigMap(), key: undefined });
        return;
      case "array start":
        this.#frames.push({ value: [], key: undefined });
        return;
      case "map end":
      case "array end":
        return this.#close(token);
      default:
        return this.#add(this.#scalar(token), token.at);
    }
  }

  /** An invalid number may be a password, so the error for a secret key omits the value. */
  #scalar(token: Token): Value {
    try {
      return scalar(token);
    } catch (cause) {
      const key = this.#frame().key?.text ?? "";
      if (!isSecret(key)) throw cause;
      const place = `${this.#file}:${token.at.line}:${token.at.column}`;
      throw new ConfigError(`${place}: the value of "${key}" is no text: put it in quotation marks`);
    }
  }

  /** Errors about a map in an array point to its last key. */
  #close(token: Token): void {
    const { value } = this.#frames.pop() as Frame;
    const last = value instanceof ConfigMap ? [...value.entries.values()].at(-1) : undefined;
    this.#add(value, last?.at ?? { line: token.at.line, column: token.at.column + 1 });
  }

  /** `text` is the raw content of the environment variable, if the value came from one. */
  #add(value: Value, at: Position, text?: string): void {
    const frame = this.#frame();
    const origin = text === undefined ? {} : { text };
    if (frame.value instanceof ConfigMap) {
      const key = frame.key ?? { text: "", at };
      frame.value.set({ key: key.text, value, at: key.at, file: this.#file, used: false, ...origin });
      frame.key = undefined;
    } else frame.value.push({ value, at, file: this.#file, ...origin });
  }

  #include(token: Token): void {
    const path = joinPath(parentFolder(this.#file), token.text);
    let included: ConfigMap;
    try {
      if (this.#depth.includes >= MAX_INCLUDE_DEPTH) {
        throw new ConfigError(`files include one another deeper than ${MAX_INCLUDE_DEPTH} levels`);
      }
      included = this.#parseIncluded(path);
    } catch (cause) {
      if (!(cause instanceof ConfigError)) throw cause;
      throw new ConfigError(`error parsing include file '${token.text}', ${cause.message}`, { cause });
    }
    const map = this.#frame().value as ConfigMap;
    for (const entry of included.entries.values()) map.set(entry);
  }

  #parseIncluded(path: string): ConfigMap {
    let text: string;
    try {
      text = this.#io.read(path);
    } catch (cause) {
      throw new ConfigError(openErrorText(path, cause), { cause });
    }
    return new Parser(text, path, this.#io, { ...this.#depth, includes: this.#depth.includes + 1 }).parse();
  }

  /** Looks up a variable in the open maps, innermost first, and then in the environment. */
  #variable(token: Token): void {
    if (token.text.startsWith("2a$")) return this.#add(`$${token.text}`, token.at);
    const at = this.#frame().key?.at ?? token.at;
    const entry = this.#findVariable(token.text);
    if (entry !== undefined) {
      entry.used = true;
      return this.#add(this.#placed(entry.value, at), token.at, entry.text);
    }
    const text = variableOf(this.#io.env, token.text);
    if (text === undefined) {
      const key = this.#frames.findLast((frame) => frame.key !== undefined)?.key?.text ?? "";
      if (this.#io.isOptional?.(key.toLowerCase()) === true) {
        this.#frame().key = undefined;
        return;
      }
      throw new ConfigError(`variable reference for '${token.text}' on line ${token.at.line} can not be found`);
    }
    this.#add(this.#placed(this.#environmentValue(token, text), at), token.at, text);
  }

  #findVariable(name: string): Entry | undefined {
    for (const frame of this.#frames.toReversed()) {
      const entry = frame.value instanceof ConfigMap ? frame.value.entries.get(name) : undefined;
      if (entry !== undefined) return entry;
    }
    return undefined;
  }

  /**
   * Parses an environment variable as a value of the language. If that fails, as it may for a password, it is a string.
   */
  #environmentValue(token: Token, text: string): Value {
    try {
      if (this.#depth.variables >= MAX_VARIABLE_DEPTH) {
        throw new ConfigError(`variables refer to one another deeper than ${MAX_VARIABLE_DEPTH} levels`);
      }
      const depth = { ...this.#depth, variables: this.#depth.variables + 1 };
      const parsed = new Parser(`value=${text}`, this.#file, this.#io, depth).parse();
      return parsed.entries.get("value")?.value ?? "";
    } catch (cause) {
      if (!(cause instanceof ConfigError)) throw cause;
      if (!/^\s*\$\w+\s*$/.test(text)) return text;
      const where = `variable reference for '${token.text}' on line ${token.at.line}`;
      throw new ConfigError(`${where} could not be parsed: ${cause.message}`, { cause });
    }
  }

  /** Copies a value, and sets all its positions to the place of use. */
  #placed(value: Value, at: Position): Value {
    const placed = { at, file: this.#file };
    if (!Array.isArray(value) && !(value instanceof ConfigMap)) return value;
    this.#depth.repeated.count += Array.isArray(value) ? value.length : value.entries.size;
    if (this.#depth.repeated.count > MAX_REPEATED) {
      throw new ConfigError(`${this.#file}: variables repeat more than ${MAX_REPEATED} values`);
    }
    if (Array.isArray(value)) return value.map((node) => ({ value: this.#placed(node.value, at), ...placed }));
    const copy = new ConfigMap();
    for (const entry of value.entries.values()) {
      copy.set({ ...entry, ...placed, value: this.#placed(entry.value, at) });
    }
    return copy;
  }
}

/** Returns the value of a scalar token. */
function scalar(token: Token): Value {
  switch (token.kind) {
    case "bool":
      return /^(?:true|yes|on)$/i.test(token.text);
    case "integer":
      return parseInteger(token.text);
    case "float":
      return parseFloatText(token.text);
    case "date":
      return parseDate(token.text);
    default:
      return token.text;
  }
}

/**
 * Account names on a route. They travel in UTF-8, but releases up to 1.4.0 write and expect Latin-1. Between servers of
 * this project a name therefore stays in Latin-1 if it has such a form that cannot be taken for UTF-8.
 */
import { isUtf8 } from "node:buffer";
import { bytesOf, type ByteText } from "../../../protocol/bytes/byte_text.ts";
import { readable, utf8 } from "../../wire/frames.ts";

const ASCII = /^[ -~]*$/;
const BEYOND_LATIN1 = /[\u0100-\uffff]/;

/** `isSameKind`: whether the peer is a server of this project. */
export function accountOnRoute(name: string, isSameKind: boolean): ByteText {
  const latin1 = name as ByteText;
  if (ASCII.test(name)) return latin1;
  return isSameKind && !BEYOND_LATIN1.test(name) && !isUtf8(bytesOf(latin1)) ? latin1 : utf8(name);
}

export function accountFromRoute(name: ByteText): string {
  return ASCII.test(name) || !isUtf8(bytesOf(name)) ? name : readable(name);
}

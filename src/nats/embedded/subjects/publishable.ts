/** Whether bytes can be published to: no blank, no empty token, no wildcard token. */
export function publishable(subject: Uint8Array): boolean {
  if (subject.length === 0) return false;
  let tokenStart = 0;
  for (let i = 0; i <= subject.length; i++) {
    const byte = i < subject.length ? subject[i]! : 46;
    if (byte === 32 || byte === 9 || byte === 13 || byte === 10) return false;
    if (byte !== 46) continue;
    if (i === tokenStart) return false;
    if (i === tokenStart + 1 && (subject[tokenStart] === 42 || subject[tokenStart] === 62)) return false;
    tokenStart = i + 1;
  }
  return true;
}

/** Whether the bytes form one field of a protocol line: not empty, and without white space. */
export function isSingleField(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i]!;
    if (byte <= 32 && (byte === 32 || byte === 9 || byte === 13 || byte === 10)) return false;
  }
  return bytes.length > 0;
}

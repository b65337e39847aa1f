/** Encodes lists of nodes as text. A node id may contain any character, so separators are percent-encoded. */

/** Encodes one member's id and incarnation. */
export function memberText(id: string, incarnation: string): string {
  return `${escaped(id)}=${incarnation}`;
}

export function listText(ids: readonly string[]): string {
  return ids.map(escaped).join(",");
}

export function listedIds(text: string): string[] {
  return text === "" ? [] : text.split(",").map((id) => id.replace(/%([0-9A-F]{2})/g, (_, digits) => charOf(digits)));
}

/** Returns the incarnation that a member list has for `id`, or `undefined`. */
export function listedIncarnation(members: string, id: string): string | undefined {
  const start = `${escaped(id)}=`;
  return members.split(",").find((member) => member.startsWith(start))?.slice(start.length);
}

function escaped(id: string): string {
  return id.replace(/[%,=]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}

function charOf(digits: string): string {
  return String.fromCharCode(Number.parseInt(digits, 16));
}

/** The attributes of a distinguished name, such as a certificate's subject. */

export interface NameAttribute {
  /** The usual name, such as `CN`, or else the dotted identifier. */
  readonly type: string;
  readonly value: string;
}

/** Returns `type=value`, escaped as in RFC 2253, section 2.4. */
export function attributeText({ type, value }: NameAttribute): string {
  return `${type}=${value.replace(/[,+"\\<>;]|^[ #]| $/g, (character) => `\\${character}`)}`;
}

/** The properties of a store type that the options depend on. The list of types is injected. */

export interface StoreType {
  /** As options name it, in upper case. */
  readonly name: string;
  /** The store is lost when the process exits, so neither a cluster nor a fault tolerance group can use it. */
  readonly forgets?: true;
  /** The store is in the directory that the option `dir` names. */
  readonly needsFolder?: true;
}

/** `MEMORY, FILE or SQL`. */
export function listedStores(stores: readonly StoreType[]): string {
  const names = stores.map(({ name }) => name);
  return [names.slice(0, -1).join(", "), ...names.slice(-1)].filter((part) => part !== "").join(" or ");
}

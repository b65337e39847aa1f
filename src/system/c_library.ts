/** Loads functions of the system's libraries. */

/** Before glibc 2.34, aio(7) is in a library of its own. */
const LIBRARIES: ReadonlyMap<string, readonly string[]> = new Map([
  ["linux", ["libc.so.6", "librt.so.1"]],
  ["darwin", ["/usr/lib/libSystem.B.dylib"]],
  ["windows", ["kernel32.dll"]],
]);

export type Functions<S extends Deno.ForeignLibraryInterface> = Deno.DynamicLibrary<S>["symbols"];

/**
 * Returns a getter that loads the functions on first use, from the first library that has them all. It returns
 * `undefined` if `systems` does not name this one, no library has them, or the process may not call them.
 */
export function systemFunctions<const S extends Deno.ForeignLibraryInterface>(
  systems: readonly (typeof Deno.build.os)[],
  symbols: S,
  libraries: readonly string[] = LIBRARIES.get(Deno.build.os) ?? [],
): () => Functions<S> | undefined {
  let loaded: { readonly functions: Functions<S> | undefined } | undefined;
  return () =>
    (loaded ??= { functions: systems.includes(Deno.build.os) ? load(symbols, libraries) : undefined }).functions;
}

function load<S extends Deno.ForeignLibraryInterface>(
  symbols: S,
  libraries: readonly string[],
): Functions<S> | undefined {
  if (Deno.permissions.querySync({ name: "ffi" }).state !== "granted") return undefined;
  for (const library of libraries) {
    try {
      return Deno.dlopen(library, symbols).symbols;
    } catch {
      // The library is missing, or lacks one of the functions.
    }
  }
  return undefined;
}

/** Generates the binary's bill of materials in CycloneDX 1.6 format: the server's locked packages and Deno. */
import { Buffer } from "node:buffer";

interface PackageJson {
  readonly name: string;
  readonly version: string;
  readonly license: string;
  readonly dependencies: Readonly<Record<string, string>>;
}

interface Lock {
  /** Keyed by name and version. A dependency includes its version only if several versions are locked. */
  readonly npm: Readonly<Record<string, { readonly integrity: string; readonly dependencies?: readonly string[] }>>;
}

/** `deno`: the version of the runtime in the binary. */
export function sbom({ name, version, license, dependencies }: PackageJson, lock: Lock, deno: string): object {
  const direct = Object.entries(dependencies).map((package_) => keyOf(package_.join("@"), lock));
  const all = new Set(direct);
  // The set grows during the iteration, which yields the transitive closure.
  for (const key of all) for (const each of dependenciesOf(key, lock)) all.add(each);
  const own = `pkg:npm/${name}@${version}`;
  const runtime = `pkg:github/denoland/deno@v${deno}`;
  const packages = [...all].toSorted();
  return {
    $schema: "http://cyclonedx.org/schema/bom-1.6.schema.json",
    bomFormat: "CycloneDX",
    specVersion: "1.6",
    version: 1,
    metadata: {
      component: {
        type: "application",
        "bom-ref": own,
        name,
        version,
        purl: own,
        licenses: [{ license: { id: license } }],
      },
    },
    components: [
      { type: "framework", "bom-ref": runtime, name: "deno", version: deno, purl: runtime },
      ...packages.map((key) => component(key, lock)),
    ],
    dependencies: [
      { ref: own, dependsOn: [runtime, ...direct.map(purlOf)] },
      ...packages.map((key) => ({ ref: purlOf(key), dependsOn: dependenciesOf(key, lock).map(purlOf) })),
    ],
  };
}

/** Returns the lock file's key, which has peer dependencies after the version: `a@1.0.0_b@2.0.0`. */
function keyOf(package_: string, { npm }: Lock): string {
  const key = Object.keys(npm).find((other) => plain(other) === package_);
  if (key === undefined) throw new Error(`deno.lock has no ${package_}; run: deno check cli.ts`);
  return key;
}

function plain(key: string): string {
  return /^@?[^@]+@[^_]+/.exec(key)![0];
}

/** Omits type packages, which are not in the binary. */
function dependenciesOf(key: string, { npm }: Lock): string[] {
  const names = npm[key]!.dependencies ?? [];
  return names.filter((name) => !name.startsWith("@types/")).map((name) =>
    name in npm ? name : Object.keys(npm).find((other) => nameOf(other) === name)!
  );
}

function nameOf(key: string): string {
  const package_ = plain(key);
  return package_.slice(0, package_.lastIndexOf("@"));
}

function component(key: string, { npm }: Lock): object {
  const [algorithm, sum] = npm[key]!.integrity.split("-") as [string, string];
  return {
    type: "library",
    "bom-ref": purlOf(key),
    name: nameOf(key),
    version: plain(key).slice(nameOf(key).length + 1),
    purl: purlOf(key),
    hashes: [{ alg: algorithm.replace("sha", "SHA-"), content: Buffer.from(sum, "base64").toString("hex") }],
  };
}

function purlOf(key: string): string {
  return `pkg:npm/${plain(key).replace(/^@/, "%40")}`;
}

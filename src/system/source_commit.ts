/** The commit of the running sources, as git records it in a checkout or npm for a package from a repository. */
import { nodeFs } from "./node_modules.ts";

const COMMIT = /^[0-9a-f]{40}$/;
const ROOT = new URL("../../", import.meta.url);

/** Returns the commit of the sources in a folder; empty if it is not recorded. */
export function sourceCommit(root: URL = ROOT): string {
  if (root.protocol !== "file:") return "";
  const folder = process.getBuiltinModule("node:url").fileURLToPath(root).replaceAll("\\", "/").replace(/\/$/, "");
  return checkedOut(folder) || installed(folder);
}

function textOf(path: string): string {
  try {
    return nodeFs().readFileSync(path, "utf8").trim();
  } catch {
    return "";
  }
}

function checkedOut(folder: string): string {
  const git = `${folder}/.git`;
  // A linked work tree has a file that names its git folder, and shares the branches of the main one.
  const named = /^gitdir: (.*)$/.exec(textOf(git))?.[1];
  const own = named === undefined ? git : placeOf(folder, named);
  const shared = placeOf(own, textOf(`${own}/commondir`) || ".");
  const head = textOf(`${own}/HEAD`);
  const branch = /^ref: (.*)$/.exec(head)?.[1];
  const packed = () =>
    textOf(`${shared}/packed-refs`).split("\n").find((line) => line.endsWith(` ${branch}`))?.slice(0, 40);
  const commit = branch === undefined ? head : textOf(`${shared}/${branch}`) || packed() || "";
  return COMMIT.test(commit) ? commit : "";
}

function placeOf(folder: string, path: string): string {
  return /^([A-Za-z]:)?\//.test(path) ? path : `${folder}/${path}`;
}

/** npm records it for a project's packages, but not for global ones. */
function installed(folder: string): string {
  const [, packages, name] = /^(.*\/node_modules)\/([^/]+)$/.exec(folder) ?? [];
  const line = textOf(`${packages}/.package-lock.json`).split(`"node_modules/${name}": {`)[1];
  return /^[^}]*"resolved": "git[^"]*#([0-9a-f]{40})"/.exec(line ?? "")?.[1] ?? "";
}

/** Stores account JWTs in a directory as nats-server does, one file each: `ACCOUNT_KEY.jwt`. */
import type { NatsOptions } from "../../../config/mod.ts";
import type { AccountStore } from "../../../nats/embedded/mod.ts";
import { FileFailed, type Files } from "../../../ports/files.ts";
import { replaceFile } from "../../../ports/whole_file.ts";
import { StartFailed } from "../../../protocol/errors.ts";
import { readTextFile } from "../texts.ts";

type Resolver = NonNullable<NatsOptions["operators"]["resolver"]>;

const KEY = /^A[A-Z2-7]{55}$/;
const ENDING = ".jwt";

/** Throws StartFailed when the directory cannot be used. */
export function accountDirectory(resolver: Resolver, files: Files): AccountStore {
  const { dir, limit, allowDelete, hardDelete, type, interval, timeout } = resolver;
  try {
    files.makeDirectory(dir);
  } catch (cause) {
    throw new StartFailed(`resolver: cannot use the directory "${dir}": ${(cause as Error).message}`, 1, { cause });
  }
  const keys = () =>
    files.list(dir).filter(({ name, isFile }) => isFile && name.endsWith(ENDING))
      .map(({ name }) => name.slice(0, -ENDING.length)).filter((key) => KEY.test(key));
  const pathOf = (key: string) => {
    if (!KEY.test(key)) throw new RangeError(`${key} is no public key of an account`);
    return `${dir}/${key}${ENDING}`;
  };
  const isThere = (key: string) => KEY.test(key) && files.exists(pathOf(key));
  return {
    ...{ keys, isCache: type === "cache", allowsDelete: allowDelete || type === "cache" },
    ...(interval > 0 ? { interval } : {}),
    ...(timeout > 0 ? { timeout } : {}),
    get: (key) => isThere(key) ? readTextFile(files, pathOf(key), "account").trim() : undefined,
    put(key, jwt) {
      const path = pathOf(key);
      if (limit > 0 && !isThere(key) && keys().length >= limit) {
        throw new FileFailed("full", path, "jwt store is full");
      }
      replaceFile(files, path, (file) => file.writeAt(new TextEncoder().encode(jwt), 0), { permissions: 0o600 });
    },
    remove(key) {
      if (!isThere(key)) return;
      if (hardDelete || type === "cache") files.remove(pathOf(key));
      else files.rename(pathOf(key), `${pathOf(key)}.deleted`);
      files.syncDirectory(dir);
    },
  };
}

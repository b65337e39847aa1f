/**
 * Runs the container image without a container engine. The file system is a debootstrap Debian plus what the Dockerfile
 * adds, and kernel namespaces isolate the processes. The container uses the host's network.
 */
import { fileURLToPath } from "node:url";
import { findProgram } from "./programs.ts";
import type { Scenario } from "../scenario.ts";
import type { ServerProcess } from "./server_process.ts";
import { reportSkip } from "../skips.ts";

const root = fileURLToPath(new URL("../../..", import.meta.url));
const dockerfile = Deno.readTextFileSync(`${root}scripts/deploy/container/Dockerfile`);

/** The output of the Dockerfile's first stage. */
const BINARY = "dist/nats-streaming-server";

/** The user and the capabilities that a container runs with. */
export const STARTERS = {
  /** Root with Docker's default capabilities. */
  docker: [
    "--inh-caps=-all",
    "--bounding-set=-all,+chown,+dac_override,+fsetid,+fowner,+mknod,+net_raw,+setgid,+setuid,+setfcap,+setpcap," +
    "+net_bind_service,+sys_chroot,+kill,+audit_write",
  ],
  /** As in the Kubernetes manifest. */
  kubernetes: [
    "--reuid=10001",
    "--regid=10001",
    "--clear-groups",
    "--no-new-privs",
    "--inh-caps=-all",
    "--bounding-set=-all",
  ],
} as const;

/** Does an engine's setup: a read-only root, a volume at /data, some devices. `$1` is the root, `$2` the volume. */
const CONTAIN = `set -e
image=$1 volume=$2
shift 2
mount --bind "$image" "$image"
mount -t proc proc "$image/proc"
mount -t tmpfs tmpfs "$image/dev"
for device in null zero random urandom; do
  touch "$image/dev/$device"
  mount --bind "/dev/$device" "$image/dev/$device"
done
ln -s /proc/self/fd "$image/dev/fd"
mount --bind "$volume" "$image/data"
mount -o remount,ro,bind "$image"
exec chroot "$image" "$@"`;

/** Whether a process can have its own mount namespace. Prints a notice if not, as in many containers. */
export function canMount(): boolean {
  const isRoot = Deno.build.os === "linux" && Deno.uid() === 0;
  const can = isRoot && new Deno.Command("unshare", { args: ["--mount", "true"], stdin: "null" }).outputSync().success;
  if (!can) reportSkip("what needs mounts of its own, which only root on Linux can have");
  return can;
}

/** Whether this machine lacks something that the image needs. Prints what is missing. */
export function cannotContain(): boolean {
  const isBuilt = exists(root + BINARY);
  if (!isBuilt) reportSkip("no compiled binary; make one with `deno task compile`");
  return !canMount() || !isBuilt || findProgram("debootstrap") === undefined;
}

export class Image {
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Follows the Dockerfile's last stage. */
  static async build(folder: string): Promise<Image> {
    const stage = dockerfile.replaceAll(/^#.*\n/gm, "").replaceAll("\\\n", "").split(/^FROM /m).at(-1)!;
    const [base = "", ...steps] = stage.split("\n");
    await run("debootstrap", "--variant=minbase", /^debian:(\w+)-slim$/.exec(base)![1]!, folder);
    for (const step of steps) {
      const [, verb, rest = ""] = /^(\w+) (.*)$/.exec(step) ?? [];
      if (verb === "RUN") await run("chroot", folder, "sh", "-c", rest);
      else if (verb === "COPY") {
        const [source = "", target = ""] = rest.replace(/^--from=build \/source\//, "").split(" ");
        await run("cp", root + source, folder + target);
      }
    }
    return new Image(folder);
  }

  /** Starts a container with these arguments, as `docker run` does. */
  start(fixture: Scenario, starter: keyof typeof STARTERS, volume: string, args: readonly string[]): Container {
    const entry = JSON.parse(/^ENTRYPOINT (.*)$/m.exec(dockerfile)![1]!);
    const apart = ["unshare", "--mount", "--pid", "--fork", "--kill-child"];
    const command = [
      ...apart,
      "sh",
      "-c",
      CONTAIN,
      "sh",
      this.#folder,
      volume,
      "setpriv",
      ...STARTERS[starter],
      ...entry,
    ];
    return new Container(fixture.launch(args, { command }));
  }
}

/** Must be disposed of explicitly: a process that changes its user does not die with its parent. */
export class Container implements Disposable {
  readonly server: ServerProcess;

  constructor(server: ServerProcess) {
    this.server = server;
  }

  /** The host's pid of the container's first process. */
  get pid(): number {
    return Number(Deno.readTextFileSync(`/proc/${this.server.pid}/task/${this.server.pid}/children`));
  }

  /** The numeric user that it runs as. */
  get user(): number {
    return Number(/^Uid:\t(\d+)/m.exec(Deno.readTextFileSync(`/proc/${this.pid}/status`))![1]);
  }

  /** Whether the image's health check succeeds. */
  async isHealthy(): Promise<boolean> {
    return await this.succeeds(...JSON.parse(/^HEALTHCHECK .*CMD (.*)$/m.exec(dockerfile)![1]!) as [string]);
  }

  /** Runs a program inside the container, as probes and `docker exec` do, and returns whether it succeeded. */
  async succeeds(program: string, ...args: string[]): Promise<boolean> {
    const inside = ["--target", String(this.pid), "--mount", "--pid", "--root", "--wd=/", program, ...args];
    return (await new Deno.Command("nsenter", { args: inside, stdin: "null" }).output()).success;
  }

  /** As `docker stop`; returns the exit code. */
  async stop(): Promise<number | string> {
    Deno.kill(this.pid, "SIGTERM");
    return await this.server.exit();
  }

  [Symbol.dispose](): void {
    if (this.server.running) Deno.kill(this.pid, "SIGKILL");
  }
}

/** Runs a program to completion. Throws with its output if it fails. */
export async function run(program: string, ...args: string[]): Promise<void> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args, stdin: "null" }).output();
  const text = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes)).join("");
  if (!success) throw new Error(`${program} ${args.join(" ")}:\n${text.slice(-2_000)}`);
}

function exists(path: string): boolean {
  try {
    Deno.statSync(path);
    return true;
  } catch {
    return false;
  }
}

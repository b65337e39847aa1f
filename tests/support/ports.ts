/**
 * Reserves ports for one test module, safely against concurrent modules and runs. They are below the ephemeral range,
 * so a server can be restarted on the same port.
 */

/** The range of ports, and the size of each module's block. */
const [LOWEST, HIGHEST, BLOCK] = [14_000, 32_000, 100];

const first = takeBlock();
let next = 0;

/** Returns a free port that is reserved for the caller. */
export function freePort(): number {
  for (let tries = 0; tries < BLOCK; tries++) {
    const port = first + next++ % BLOCK;
    if (isFree(port)) return port;
  }
  throw new Error(`all ports from ${first} to ${first + BLOCK - 1} are in use`);
}

/** Returns `count` distinct free ports. */
export function freePorts(count: number): number[] {
  return Array.from({ length: count }, freePort);
}

/**
 * Tries to reserve a port until this process exits. A UDP socket with the same number serves as the lock, and leaves
 * the TCP port free.
 */
export function claim(port: number): boolean {
  try {
    Deno.listenDatagram({ transport: "udp", hostname: "127.0.0.1", port });
    return true;
  } catch {
    return false;
  }
}

export function isFree(port: number): boolean {
  try {
    Deno.listen({ hostname: "127.0.0.1", port }).close();
    return true;
  } catch {
    return false;
  }
}

function takeBlock(): number {
  const blocks = (HIGHEST - LOWEST) / BLOCK;
  const start = Math.floor(Math.random() * blocks);
  for (let i = 0; i < blocks; i++) {
    const port = LOWEST + (start + i) % blocks * BLOCK;
    if (claim(port)) return port;
  }
  throw new Error("there are more test modules at work than ports for them");
}

/** Returns a first port for `local-cluster`. All nine ports that it derives are free, and outside other modules' ranges. */
export function freeClusterPort(): number {
  const wanted = (first: number) => [0, 2_000, 4_000].flatMap((offset) => [0, 1, 2].map((i) => first + offset + i));
  for (let first = 8_000; first < 10_000; first += 10) if (claim(first) && wanted(first).every(isFree)) return first;
  throw new Error("no ports for a local cluster");
}

/**
 * Decides whether and when a process is watched. Threads, child processes and package managers all
 * inherit the preload, so this file loads no node before that is decided. It must also run on a
 * Node.js that is too old for the rest of the package.
 */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { isMainThread } from 'node:worker_threads'
import { ApplicationServers } from './application-servers.ts'
import { say } from './say.ts'

/** The variable has the id of the nearest process that has loaded the preload. */
const PRELOADED_IN = 'MPREG_PRELOADED_IN'
const NO_APPLICATION =
  /(?:^|\/)(?:(?:npm|npx|pnpm|pnpx|yarn|yarnpkg|corepack|mpreg|nodemon|tsx)(?:-cli|-\d[\d.]*)?|tsx\/dist\/cli)(?:\.[cm]?js)?$/
const CONNECTING = 'net.client.socket'
/** The application's own nodes announce their start on this channel. See running-node.ts. */
const NODE_STARTS = 'mpreg.node.starts'
/** A child process without a server is a worker if it outlives its first connection this long. */
const WORKER_AFTER_MS = 10_000
/** The application waits no longer than this for the node, as for the lookup of its host name. */
const START_MS_MAX = 5_000

interface Watch {
  stop(): Promise<void>
}

/** Never rejects. */
export async function preload(): Promise<void> {
  const { argv, env, pid } = process
  const inheritedFrom = env[PRELOADED_IN]
  if (!isMainThread || inheritedFrom === String(pid)) return
  if (NO_APPLICATION.test((argv[1] ?? '').replaceAll('\\', '/'))) return
  env[PRELOADED_IN] = String(pid)
  const isChild = inheritedFrom !== undefined
  const servers = new ApplicationServers()
  let starting: Promise<Watch | undefined> | undefined
  const start = () => {
    starting ??= watch(isChild, servers)
    return starting
  }
  // A node of the application measures the same work, and may need the same ports.
  function makeWay(waits: unknown): void {
    starting ??= Promise.resolve(undefined)
    const awaited = waits as Promise<unknown>[]
    awaited.push(keptAlive(starting.then((running) => running?.stop())))
  }
  subscribe(NODE_STARTS, makeWay)
  if (isChild) whenServing(servers, start)
  else await keptAlive(start())
}

async function watch(isChild: boolean, servers: ApplicationServers): Promise<Watch | undefined> {
  try {
    refuseOldNode()
    return await (await import('./watching-node.ts')).startWatchingNode({ isChild, servers })
  } catch (error) {
    say(`the application runs without being watched: ${Object(error).message}`)
    return undefined
  }
}

/** The check of node-version.ts would end the application's process. */
function refuseOldNode(): void {
  const { bun, deno, node } = process.versions
  if (bun === undefined && deno === undefined && Number.parseInt(node, 10) < 26)
    throw new Error(
      `MPREG needs Node.js 26 or later, but this is ${process.version}: install it from nodejs.org`,
    )
}

/** Most child processes are short helpers, whose parent may read their output. */
function whenServing(servers: ApplicationServers, start: () => unknown): void {
  function connecting(): void {
    unsubscribe(CONNECTING, connecting)
    setTimeout(start, WORKER_AFTER_MS).unref()
  }
  void servers.first.then(start)
  subscribe(CONNECTING, connecting)
}

/** Nothing of the node keeps the process alive, so it would end while the application waits. */
function keptAlive(work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, START_MS_MAX)
    function ended(): void {
      clearTimeout(timer)
      resolve()
    }
    work.then(ended, ended)
  })
}

/**
 * A small fabric of real processes for testing one fault. Its nodes have names, and use the first
 * node as their seed.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Client, connect } from '../../../src/client-node.ts'
import { createPortAllocator } from '../../../src/core/transport/index.ts'
import { buildRelease } from '../../releases/releases.ts'
import { createDividedNetwork } from './divided-network.ts'

export interface NodePlan {
  /** Settings in addition to the default ones, with the keys used in the settings file. */
  readonly settings?: Readonly<Record<string, unknown>>
  /** Command-line flags for Node.js. */
  readonly flags?: readonly string[]
  /** The skew of the node's clock, in seconds. */
  readonly clockSeconds?: number
  /** Functions that only this node offers. */
  readonly functions?: readonly string[]
  /** A published release to run instead of this checkout. */
  readonly release?: string
  /**
   * The node's cluster, if it is not the default one. With several clusters, nodes connect through
   * a network that can be partitioned between clusters.
   */
  readonly cluster?: string
  /** Puts the node's storage on a separate disk of this many megabytes. */
  readonly diskMegabytes?: number
}

/** The plans of at most six nodes, keyed by name. The first node is the one that is queried. */
export type Plans = Readonly<Record<string, NodePlan>>

export interface RealFabric {
  /** The monitoring URL of the node that is queried. */
  readonly monitoringUrl: string
  url(name: string): string
  /**
   * Returns the working folder of a node. If the node has its own disk, the folder is on that disk.
   */
  folder(name: string): string
  process(name: string): ChildProcess
  start(name: string, plan?: NodePlan): Promise<void>
  /** Sends a signal to a node (SIGKILL by default) and waits for it to exit. */
  end(name: string, signal?: 'SIGKILL' | 'SIGTERM'): Promise<void>
  /** Connects a client to a node. The client is closed together with the fabric. */
  client(name: string): Promise<Client>
  /**
   * Repeats `work` until the returned function is called or the fabric is closed. Errors are
   * ignored, because the fault is expected to cause them.
   */
  repeat(everyMs: number, work: () => Promise<unknown>): () => void
  /** Partitions the network between the clusters. */
  cut(): void
  mend(): void
  close(): Promise<void>
}

const CLUSTER = 'emea'
/**
 * Without this loader and a compile cache, a node needs three times as much processor time to
 * start.
 */
const SOURCES = new URL('../../../scripts/load-sources.mjs', import.meta.url).href
const REAL_NODE = fileURLToPath(new URL('./real-node.ts', import.meta.url))
const START_MS = 300_000
/** How many characters of a node's error output are kept, to explain why it failed to start. */
const SAID_MAX = 500

/**
 * @param settingsOf Returns the settings of a node that refer to other nodes. It receives a
 *   function that looks up the URL of each node.
 */
export async function createRealFabric(
  plans: Plans,
  settingsOf: (name: string, urlOf: (other: string) => string) => object = () => ({}),
): Promise<RealFabric> {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-real-'))
  const allocator = createPortAllocator()
  const names = Object.keys(plans)
  const [first = ''] = names
  const running = new Map<string, ChildProcess>()
  const clients: Client[] = []
  const timers = new Set<NodeJS.Timeout>()
  const ports = new Map<string, readonly number[]>()
  for (const name of names) ports.set(name, await allocator.allocateMany(2, 'testing'))
  const clusterOf = (name: string): string => plans[name]?.cluster ?? CLUSTER
  const clusters = [...new Set(names.map(clusterOf))]
  const network = createDividedNetwork((pid) => {
    const found = [...running].find(([, child]) => child.pid === pid)
    return found && clusterOf(found[0])
  })
  const ways = new Map<string, string>()
  if (clusters.length > 1) {
    for (const name of names) {
      const way = await network.wayTo(ports.get(name)?.[0] as number, clusterOf(name))
      ways.set(name, `ws://127.0.0.1:${way}`)
    }
  }
  const url = (name: string): string => `ws://127.0.0.1:${ports.get(name)?.[0]}`
  const folder = (name: string): string => join(directory, name)

  function settingsFile(name: string, { settings }: NodePlan): string {
    const [port, monitoringPort] = ports.get(name) ?? []
    const file = join(directory, `${name}.json`)
    const document = {
      name,
      cluster_id: clusterOf(name),
      port,
      monitoring_port: monitoringPort,
      log_level: 'CRITICAL',
      gossip_interval: 0.5,
      enable_default_queue: true,
      peers: name === first ? [] : [ways.get(first) ?? url(first)],
      ...betweenClusters(name),
      persistence_config: { mode: 'sqlite', data_dir: join(folder(name), 'state') },
      ...settingsOf(name, url),
      ...settings,
    }
    writeFileSync(file, JSON.stringify(document))
    return file
  }

  /**
   * A node that listens on all interfaces is known only by its advertised URL, so other nodes
   * cannot bypass the proxy network.
   */
  function betweenClusters(name: string): object {
    const way = ways.get(name)
    if (way === undefined) return {}
    const others = clusters.filter((cluster) => cluster !== clusterOf(name))
    return {
      host: '0.0.0.0',
      monitoring_host: '127.0.0.1',
      advertised_urls: [way],
      federation_config: {
        federation_mode: 'explicit_bridging',
        explicit_bridges: others.map((remote) => ({ remote_cluster_id: remote })),
        allowed_foreign_cluster_ids: others,
      },
    }
  }

  async function start(name: string, plan: NodePlan = plans[name] ?? {}): Promise<void> {
    mkdirSync(folder(name), { recursive: true })
    const file = settingsFile(name, plan)
    const { clockSeconds = 0, diskMegabytes, flags = [], functions = [], release } = plan
    const clock = new URL('../doctor/shifted-clock.ts', import.meta.url).href
    const program =
      release === undefined
        ? ['--import', SOURCES, REAL_NODE, file, ...functions]
        : [join(buildRelease(release).folder, 'bin', 'mpreg'), 'server', 'start-config', file]
    const words = [...flags, ...(clockSeconds === 0 ? [] : ['--import', clock]), ...program]
    const onDisk =
      diskMegabytes === undefined
        ? []
        : [
            '--user',
            '--map-root-user',
            '--mount',
            'sh',
            '-c',
            MOUNT,
            folder(name),
            `${diskMegabytes}m`,
          ]
    const [command = '', ...rest] =
      onDisk.length === 0
        ? [process.execPath, ...words]
        : ['unshare', ...onDisk, process.execPath, ...words]
    const child = spawn(command, rest, {
      stdio:
        release === undefined ? ['ignore', 'ignore', 'pipe', 'ipc'] : ['ignore', 'pipe', 'pipe'],
      env: {
        NODE_COMPILE_CACHE: join(tmpdir(), 'mpreg-real-compiled'),
        ...process.env,
        SHIFTED_CLOCK_SECONDS: String(clockSeconds),
      },
    })
    running.set(name, child)
    let said = ''
    child.stderr?.on('data', (bytes) => {
      said = `${said}${bytes}`.slice(-SAID_MAX)
    })
    await new Promise<void>((resolve, reject) => {
      const late = setTimeout(() => reject(new Error(`${name} did not start`)), START_MS)
      const ready = (): void => {
        clearTimeout(late)
        resolve()
      }
      child.once('message', ready)
      child.stdout?.once('data', ready)
      child.once('exit', (code) => reject(new Error(`${name} ended with ${code}: ${said}`)))
    })
  }

  async function end(name: string, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = running.get(name)
    running.delete(name)
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const exited = new Promise((resolve) => child.once('exit', resolve))
    // Resume the process first, because a stopped process does not handle signals.
    child.kill('SIGCONT')
    child.kill(signal)
    await exited
  }

  async function close(): Promise<void> {
    for (const timer of timers) clearInterval(timer)
    await Promise.allSettled(clients.map((client) => client.close()))
    await Promise.all([...running.keys()].map((name) => end(name)))
    await network.close()
    rmSync(directory, { recursive: true, force: true })
    allocator.close()
  }

  try {
    await start(first)
    await Promise.all(names.slice(1).map((name) => start(name)))
  } catch (error) {
    await close()
    throw error
  }

  return {
    monitoringUrl: `http://127.0.0.1:${ports.get(first)?.[1]}`,
    url,
    folder,
    start,
    end,
    close,
    cut: network.cut,
    mend: network.mend,
    process(name) {
      const child = running.get(name)
      if (child === undefined) throw new Error(`${name} does not run`)
      return child
    },
    async client(name) {
      const client = await connect({ url: url(name), timeoutMs: 10_000 })
      clients.push(client)
      return client
    },
    repeat(everyMs, work) {
      const timer = setInterval(() => void work().catch(() => {}), everyMs)
      timers.add(timer)
      return () => clearInterval(timer)
    },
  }
}

/**
 * A shell script that mounts a tmpfs and runs a command. `$0` is the folder, `$1` is the size, and
 * the remaining arguments are the command.
 */
const MOUNT = 'mount -t tmpfs -o size="$1" none "$0" && shift && exec "$@"'

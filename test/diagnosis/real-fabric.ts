/**
 * A small fabric of processes for one fault: its nodes are named, and find each other through the
 * first.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { type Client, connect } from '../../src/client-node.ts'
import { createPortAllocator } from '../../src/transport/index.ts'
import { buildRelease } from '../releases/releases.ts'
import { createDividedNetwork } from './divided-network.ts'

export interface NodePlan {
  /** On top of the usual ones, under the names of the settings file. */
  readonly settings?: Readonly<Record<string, unknown>>
  /** Of Node.js. */
  readonly flags?: readonly string[]
  /** How wrong its clock is, s. */
  readonly clockSeconds?: number
  /** Functions that other nodes do not have. */
  readonly functions?: readonly string[]
  /** It runs this published release. */
  readonly release?: string
  /**
   * Its cluster, if it is not the usual one. Nodes then reach each other through a network that can
   * be cut between clusters.
   */
  readonly cluster?: string
  /** Its storage lies on a disk of its own with this many megabytes. */
  readonly diskMegabytes?: number
}

/** By their names; the first is the one that is asked. At most six. */
export type Plans = Readonly<Record<string, NodePlan>>

export interface RealFabric {
  /** Of the node that is asked. */
  readonly monitoringUrl: string
  url(name: string): string
  /** The folder that a node can use; on its own disk, if it has one. */
  folder(name: string): string
  process(name: string): ChildProcess
  start(name: string, plan?: NodePlan): Promise<void>
  /** Kills it, unless another signal is named, and waits for its end. */
  end(name: string, signal?: 'SIGKILL' | 'SIGTERM'): Promise<void>
  /** A client of a node, which ends with the fabric. */
  client(name: string): Promise<Client>
  /**
   * Does something again and again until the returned function is called, or the fabric ends.
   * Failures are part of the fault.
   */
  repeat(everyMs: number, work: () => Promise<unknown>): () => void
  /** Between clusters. */
  cut(): void
  mend(): void
  close(): Promise<void>
}

const CLUSTER = 'emea'
/**
 * Without it, and without a cache of what is compiled, a node takes three times the processor time
 * to start.
 */
const SOURCES = new URL('../../scripts/load-sources.mjs', import.meta.url).href
const REAL_NODE = fileURLToPath(new URL('./real-node.ts', import.meta.url))
const START_MS = 300_000
/** Kept of what a node prints, characters: why it did not start. */
const SAID_MAX = 500

/** @param settingsOf told the URL of each node: what its settings say of others */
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
   * A node that listens everywhere goes by what it advertises, so that others know no way past the
   * network.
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
    // One that was stopped takes no other signal.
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

/** `$0` is the folder, `$1` the size, and the rest is what runs there. */
const MOUNT = 'mount -t tmpfs -o size="$1" none "$0" && shift && exec "$@"'

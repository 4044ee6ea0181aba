/**
 * Three replicas of billing-program.ts. Each process reaches the database through its own proxy.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { TcpProxy } from '../../../support/tcp-proxy.ts'
import { startReplica } from '../replica-process.ts'
import type { Setup, StepEvent, TickEvent } from './billing-program.ts'

export interface FleetOptions {
  readonly databaseUrl: string
  readonly ports: readonly number[]
  /** How long a replica may take to stop before it is killed. */
  readonly graceMs: number
}

interface Replica {
  readonly proxy: TcpProxy
  readonly process: ReturnType<typeof startReplica>
}

export class Fleet implements AsyncDisposable {
  readonly events: (StepEvent | TickEvent)[] = []
  /** The length of each stall that has ended. */
  readonly stallsMs = { ofReplica: [] as number[], ofConnection: [] as number[] }
  /** The number of replicas that did not stop in time. */
  killed = 0
  readonly #options: FleetOptions
  /** The replicas that are ready and are not being stopped, by port. */
  readonly #serving = new Map<number, Replica>()
  readonly #processes = new Set<Replica['process']>()
  /** A proxy outlives its process, so that stalled bytes still arrive. */
  readonly #proxies: TcpProxy[] = []

  constructor(options: FleetOptions) {
    this.#options = options
  }

  /** Stops the replica on this port if there is one, and starts this version in its place. */
  async deploy(port: number, version: Setup['version']): Promise<void> {
    const { databaseUrl, graceMs } = this.#options
    const before = this.#serving.get(port)?.process
    this.#serving.delete(port)
    if (before !== undefined) {
      this.#processes.delete(before)
      if (!(await before.stop(graceMs))) this.killed++
    }
    const proxy = await TcpProxy.start(databaseUrl)
    this.#proxies.push(proxy)
    const settings = {
      host: '127.0.0.1',
      port,
      databaseUrl: proxy.url,
      monitoringEnabled: false,
      logLevel: 'ERROR',
    } as const
    const SETUP = JSON.stringify({ settings, version } satisfies Setup)
    const process = startReplica('rollouts/billing-program.ts', { SETUP }, this.events)
    this.#processes.add(process)
    await process.ready
    this.#serving.set(port, { proxy, process })
  }

  /** Stalls all connections of one replica, also those that it opens meanwhile. */
  async stallReplica(turn: number, ms: number): Promise<void> {
    const proxy = this.#proxyAt(turn)
    proxy.stall()
    await sleep(ms)
    proxy.restore()
    this.stallsMs.ofReplica.push(ms)
  }

  /** Stalls the connection on which one replica next sends this text, if it does so soon. */
  async stallConnection(turn: number, text: string, ms: number): Promise<void> {
    const stalled = this.#proxyAt(turn).stallNext(text)
    const release = await Promise.race([stalled, sleep(2_000)])
    if (release === undefined) return void stalled.then((late) => late())
    await sleep(ms)
    release()
    this.stallsMs.ofConnection.push(ms)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#processes].map((process) => process.kill()))
    await Promise.all(this.#proxies.map((proxy) => proxy[Symbol.asyncDispose]()))
  }

  #proxyAt(turn: number): TcpProxy {
    return ([...this.#serving.values()][turn % this.#serving.size] as Replica).proxy
  }
}

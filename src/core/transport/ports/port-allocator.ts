/**
 * Allocates ports for listeners that have no configured port. A port is unique among all processes
 * on this machine that use this allocator.
 *
 * A port is claimed with a lock file (see `port-locks.ts`) and then tested by binding it once. The
 * Python implementation uses the same lock directory and file format. The test bind always has the
 * last word, so a lost lock costs a retry but causes no conflict.
 *
 * Parallel test workers each get their own slice of every range. Other processes use the whole
 * range.
 */

import { createSocket } from 'node:dgram'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { type Cancel, onProcessEnd } from '../../base/index.ts'
import { TransportError } from '../errors.ts'
import { openPortLocks, type PortLock, type PortLocks } from './port-locks.ts'

export type PortCategory =
  | 'servers'
  | 'clients'
  | 'federation'
  | 'testing'
  | 'research'
  | 'monitoring'
  | 'dns-udp'
  | 'dns-tcp'

export interface PortRange {
  /** The first and last port of the range, both inclusive. */
  readonly start: number
  readonly end: number
  readonly description: string
}

/**
 * The port range of each category. The DNS ranges lie above the ephemeral ports that Linux assigns
 * to outgoing connections.
 */
export const PORT_RANGES: Readonly<Record<PortCategory, PortRange>> = {
  servers: { start: 10_000, end: 16_000, description: 'node listeners for clients' },
  clients: { start: 16_000, end: 20_000, description: 'listeners of client programs' },
  federation: { start: 20_000, end: 24_000, description: 'links between nodes and clusters' },
  testing: { start: 24_000, end: 30_000, description: 'tests' },
  research: { start: 30_000, end: 50_000, description: 'large simulations and benchmarks' },
  monitoring: { start: 50_000, end: 55_000, description: 'HTTP monitoring' },
  'dns-udp': { start: 61_000, end: 62_999, description: 'DNS gateway over UDP' },
  'dns-tcp': { start: 63_000, end: 64_999, description: 'DNS gateway over TCP' },
}

export class PortAllocationError extends TransportError {
  override readonly name: string = 'PortAllocationError'
  constructor(message: string) {
    super(message, { code: 'PORT_ALLOCATION' })
  }
}

export interface PortAllocatorOptions {
  /** The environment variables from which the test worker id and the lock directory are read. */
  readonly environment?: Readonly<Record<string, string | undefined>>
  /** The parent of the lock directory. It takes precedence over the environment variables. */
  readonly lockBase?: string
}

export interface PortAllocatorSnapshot {
  readonly worker_id: string
  readonly worker_offset: number
  readonly allocated_ports: readonly number[]
  /**
   * The part of each range that this process uses. `available_ports` is the number of its ports
   * that have no lock file.
   */
  readonly port_ranges: Readonly<
    Record<PortCategory, PortRange & { readonly available_ports: number }>
  >
}

const SLICE_PORTS = 200
const SLICES = 20
const RESEARCH_SLICE_PORTS = 1000
const PART_PORTS_MIN = 100

export interface PortAllocator {
  /**
   * Allocates a port that no other process holds. It uses `preferred` if that port is free and lies
   * in this process's part of the range. Rejects with PortAllocationError if the category is
   * unknown or its range is exhausted, except that `testing` falls back to the `research` range.
   */
  allocate(category?: PortCategory, preferred?: number): Promise<number>
  /**
   * Allocates `count` ports. If it cannot get them all, it releases those that it got and rejects.
   */
  allocateMany(count: number, category?: PortCategory): Promise<number[]>
  /** Releases a port. A port that this allocator does not hold is ignored. */
  release(port: number): void
  /** Holds a port while `use` runs. */
  withPort<T>(category: PortCategory, use: (port: number) => T | Promise<T>): Promise<T>
  withPorts<T>(
    count: number,
    category: PortCategory,
    use: (ports: number[]) => T | Promise<T>,
  ): Promise<T>
  snapshot(): PortAllocatorSnapshot
  /** Releases all ports that this allocator holds. */
  close(): void
}

export function createPortAllocator(options: PortAllocatorOptions = {}): PortAllocator {
  return new LockedPorts(options)
}

class LockedPorts implements PortAllocator {
  readonly #files: PortLocks
  readonly #worker: Worker
  /** The locks that this allocator holds, by port. */
  readonly #locks = new Map<number, PortLock>()
  /**
   * The port at which the next search in each range starts. This avoids reusing a port that was
   * just released, for which late packets may still arrive.
   */
  readonly #next = new Map<PortCategory, number>()

  /** It is set while any lock is held. */
  #stopWatching: Cancel | undefined

  constructor({ environment = process.env, lockBase }: PortAllocatorOptions) {
    this.#files = openPortLocks(
      lockBase ??
        environment.MPREG_PORT_LOCK_DIR ??
        environment.PYTEST_CURRENT_TEST_DIR ??
        tmpdir(),
    )
    this.#worker = workerOf(environment)
  }

  async allocate(category: PortCategory = 'testing', preferred?: number): Promise<number> {
    const { start, end } = sliceOf(category, this.#worker)
    const isInRange = preferred !== undefined && preferred >= start && preferred <= end
    if (isInRange && (await this.#claim(preferred, category))) return preferred
    const size = end - start + 1
    const from = this.#next.get(category) ?? start
    for (let i = 0; i < size; i++) {
      const port = start + ((from - start + i) % size)
      if (await this.#claim(port, category)) {
        this.#next.set(category, port === end ? start : port + 1)
        return port
      }
    }
    if (category === 'testing') return this.allocate('research')
    throw new PortAllocationError(
      `No free port in ${start}-${end} (${category}): stop a process that uses one, or configure a port`,
    )
  }

  async allocateMany(count: number, category: PortCategory = 'testing'): Promise<number[]> {
    const ports: number[] = []
    try {
      while (ports.length < count) ports.push(await this.allocate(category))
      return ports
    } catch (error) {
      for (const port of ports) this.release(port)
      throw error
    }
  }

  release(port: number): void {
    this.#locks.get(port)?.release()
    this.#locks.delete(port)
    if (this.#locks.size > 0) return
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  async withPort<T>(category: PortCategory, use: (port: number) => T | Promise<T>): Promise<T> {
    return this.withPorts(1, category, ([port]) => use(port as number))
  }

  async withPorts<T>(
    count: number,
    category: PortCategory,
    use: (ports: number[]) => T | Promise<T>,
  ): Promise<T> {
    const ports = await this.allocateMany(count, category)
    try {
      return await use(ports)
    } finally {
      for (const port of ports) this.release(port)
    }
  }

  snapshot(): PortAllocatorSnapshot {
    const locked = [...this.#files.ports()]
    const ranges = Object.entries(PORT_RANGES).map(([category, { description }]) => {
      const { start, end } = sliceOf(category as PortCategory, this.#worker)
      const taken = locked.filter((port) => port >= start && port <= end).length
      return [category, { start, end, description, available_ports: end - start + 1 - taken }]
    })
    return {
      worker_id: this.#worker.id,
      worker_offset: this.#worker.offset,
      allocated_ports: [...this.#locks.keys()].sort((a, b) => a - b),
      port_ranges: Object.fromEntries(ranges) as PortAllocatorSnapshot['port_ranges'],
    }
  }

  close(): void {
    for (const port of [...this.#locks.keys()]) this.release(port)
  }

  async #claim(port: number, category: PortCategory): Promise<boolean> {
    if (this.#locks.has(port)) return false
    const lock = this.#files.take(port, this.#worker.id)
    if (lock === undefined) return false
    this.#locks.set(port, lock)
    // A leftover lock would be removed only when another process looks for ports.
    this.#stopWatching ??= onProcessEnd('exit', () => this.close())
    if ((await isFree(port, category)) && lock.isHeld()) return true
    this.release(port)
    return false
  }
}

interface Worker {
  readonly id: string
  readonly offset: number
  /**
   * Whether this process uses only a slice of each range. It is false unless an environment
   * variable identifies the process as a test worker.
   */
  readonly sliced: boolean
}

/**
 * Identifies this process among parallel test workers, using the environment variables that test
 * runners set.
 */
function workerOf(environment: Readonly<Record<string, string | undefined>>): Worker {
  const id =
    environment.PYTEST_XDIST_WORKER ?? vitestWorkerId(environment) ?? namedWorkerId(environment)
  if (id === undefined) return { id: 'master', offset: 0, sliced: false }
  const number = /(?<!\d)(\d+)$/.exec(id)?.[1]
  const offset = number === undefined ? 0 : SLICE_PORTS * ((Number(number) % SLICES) + 1)
  return { id, offset, sliced: true }
}

function vitestWorkerId(
  environment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  const number = environment.VITEST_POOL_ID ?? environment.VITEST_WORKER_ID
  return number === undefined ? undefined : `gw${number}`
}

function namedWorkerId(
  environment: Readonly<Record<string, string | undefined>>,
): string | undefined {
  for (const name in environment) {
    const value = environment[name]
    if (
      name.startsWith('PYTEST_XDIST_WORKER_') &&
      value !== undefined &&
      /^(gw\d+|master)$/.test(value)
    )
      return value
  }
  return undefined
}

/**
 * Returns the first and last port of a category that this worker may use.
 * @throws {PortAllocationError} If the category is unknown. The message lists the known ones.
 */
function sliceOf(category: PortCategory, worker: Worker): { start: number; end: number } {
  const range: PortRange | undefined = PORT_RANGES[category]
  if (range === undefined) {
    throw new PortAllocationError(
      `Unknown port category ${category}: known are ${Object.keys(PORT_RANGES).join(', ')}`,
    )
  }
  const { start, end } = range
  if (!worker.sliced) return { start, end }
  const index = worker.offset / SLICE_PORTS
  if (category === 'research') {
    const from = start + (index % SLICES) * RESEARCH_SLICE_PORTS
    return { start: from, end: Math.min(end, from + RESEARCH_SLICE_PORTS - 1) }
  }
  const size = end - start + 1
  if (size > worker.offset) {
    const from = start + worker.offset
    return { start: from, end: Math.min(end, from + SLICE_PORTS - 1) }
  }
  const parts = Math.max(1, Math.floor(size / PART_PORTS_MIN))
  const width = Math.floor(size / parts)
  const from = start + (index % parts) * width
  return { start: from, end: Math.min(end, from + width - 1) }
}

/**
 * Tests whether the port can be bound on the loopback address right now. This is the deciding
 * check.
 */
function isFree(port: number, category: PortCategory): Promise<boolean> {
  return new Promise((resolve) => {
    if (category === 'dns-udp') {
      const socket = createSocket('udp4')
      socket.once('error', () => socket.close(() => resolve(false)))
      socket.bind({ port, address: '127.0.0.1', exclusive: true }, () =>
        socket.close(() => resolve(true)),
      )
      return
    }
    const server = createServer()
    server.once('error', () => resolve(false))
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () =>
      server.close(() => resolve(true)),
    )
  })
}

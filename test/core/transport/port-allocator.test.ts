import { type ChildProcess, execFileSync, fork } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import {
  createPortAllocator,
  PORT_RANGES,
  type PortAllocator,
  type PortCategory,
} from '../../../src/core/transport/index.ts'
import { lacksProgram } from '../../support/installed-programs.ts'

const program = new URL('./port-allocator-child.ts', import.meta.url)

let base: string
let allocator: PortAllocator | undefined
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), 'mpreg-ports-'))
})
afterEach(() => {
  allocator?.close()
  rmSync(base, { recursive: true, force: true })
})

function open(environment: Record<string, string> = {}): PortAllocator {
  allocator = createPortAllocator({ lockBase: base, environment })
  return allocator
}

function lockPath(port: number): string {
  return join(base, 'mpreg_port_locks', `port_${port}.lock`)
}

/** Starts a server on the first free port from `port` upwards. */
async function listenFrom(
  port: number,
): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer()
  const isBound = await new Promise<boolean>((resolve) => {
    server.once('error', () => resolve(false))
    server.listen(port, '127.0.0.1', () => resolve(true))
  })
  return isBound ? { server, port } : listenFrom(port + 1)
}

/** Resolves with the ports that a child process was given. */
function portsOf(child: ChildProcess): Promise<number[]> {
  return new Promise((resolve, reject) => {
    child.once('message', (message) => resolve(message as number[]))
    child.once('error', reject)
    child.once('exit', (code) => reject(new Error(`child ended with ${code}`)))
  })
}

/** A pid that no process has. */
const DEAD_PID = 2 ** 22 + 1

describe('the port allocator', () => {
  it('never gives two processes the same port', async () => {
    const children = [1, 2].map(() => fork(program, [base, '40']))
    const ports = await Promise.all(children.map(portsOf))
    for (const child of children) child.disconnect()
    expect(ports.flat()).toHaveLength(80)
    expect(new Set(ports.flat()).size).toBe(80)
  })

  it('skips a bound port, and leaves no lock for it', async () => {
    const first = await open().allocate('research')
    allocator?.release(first)
    // Any port of the category that is still free on this machine will do. No test server uses this
    // category.
    const taken = await listenFrom(first + 1)
    const next = await allocator?.allocate('research', taken.port)
    expect(next).not.toBe(taken.port)
    expect(readdirSync(join(base, 'mpreg_port_locks'))).toEqual([`port_${next}.lock`])
    await new Promise((resolve) => taken.server.close(resolve))
  })

  it('records the worker, process and time in the lock', async () => {
    const port = await open().allocate('servers')
    expect(readFileSync(lockPath(port), 'utf8')).toMatch(
      new RegExp(`^master:${process.pid}:\\d+(\\.\\d+)?\\n$`),
    )
    allocator?.release(port)
    expect(() => readFileSync(lockPath(port))).toThrow('ENOENT')
  })

  it('takes over the lock of a dead process, but not that of a live one', async () => {
    const ports = open()
    const port = await ports.allocate('servers')
    ports.release(port)
    writeFileSync(lockPath(port), `gw3:${DEAD_PID}:1700000000.5\n`)
    expect(await ports.allocate('servers', port)).toBe(port)
    ports.release(port)
    writeFileSync(lockPath(port), `gw3:${process.ppid}:1700000000.5\n`)
    expect(await ports.allocate('servers', port)).not.toBe(port)
    expect(readFileSync(lockPath(port), 'utf8')).toContain('gw3')
  })

  it('respects a half-written lock for five seconds, and removes locks older than an hour at startup', async () => {
    const ports = open()
    const [first, second] = [...(await ports.allocateMany(2, 'servers'))] as [number, number]
    ports.close()
    writeFileSync(lockPath(first), '')
    expect(await ports.allocate('servers', first)).not.toBe(first)
    const sixSecondsAgo = Date.now() / 1000 - 6
    utimesSync(lockPath(first), sixSecondsAgo, sixSecondsAgo)
    expect(await ports.allocate('servers', first)).toBe(first)
    const longAgo = Date.now() / 1000 - 3700
    writeFileSync(lockPath(second), `gw1:${process.pid}:1\n`)
    utimesSync(lockPath(second), longAgo, longAgo)
    expect(await open().allocate('servers', second)).toBe(second)
  })

  it.each<[string, Record<string, string>, PortCategory, number, number]>([
    ['gw0', { PYTEST_XDIST_WORKER: 'gw0' }, 'servers', 10_200, 10_399],
    ['gw1', { PYTEST_XDIST_WORKER: 'gw1' }, 'servers', 10_400, 10_599],
    ['gw20 wraps to gw0', { PYTEST_XDIST_WORKER: 'gw20' }, 'servers', 10_200, 10_399],
    ['master', { PYTEST_XDIST_WORKER: 'master' }, 'servers', 10_000, 10_199],
    ['gw19 at the end of a range', { PYTEST_XDIST_WORKER: 'gw19' }, 'federation', 24_000, 24_000],
    [
      'gw19 where its offset is longer than the range',
      { PYTEST_XDIST_WORKER: 'gw19' },
      'dns-udp',
      61_000,
      61_099,
    ],
    ['gw2 in research', { PYTEST_XDIST_WORKER: 'gw2' }, 'research', 33_000, 33_999],
    ['gw19 in research', { PYTEST_XDIST_WORKER: 'gw19' }, 'research', 30_000, 30_999],
    ['a vitest worker', { VITEST_POOL_ID: '2' }, 'testing', 24_600, 24_799],
    ['a plain process', {}, 'servers', 10_000, 16_000],
  ])('gives %s its slice', (_name, environment, category, start, end) => {
    expect(open(environment).snapshot().port_ranges[category]).toMatchObject({ start, end })
  })

  it('honours a preferred port inside its slice only', async () => {
    const ports = open({ PYTEST_XDIST_WORKER: 'gw0' })
    expect(await ports.allocate('servers', 10_399)).toBe(10_399)
    expect(await ports.allocate('servers', 10_400)).toBeLessThan(10_399)
  })

  it('allocates all ports or none, and says how many are left', async () => {
    const ports = open({ PYTEST_XDIST_WORKER: 'gw19' })
    await expect(ports.allocateMany(2, 'federation')).rejects.toThrow(
      /^No free port in 24000-24000 \(federation\)/,
    )
    expect(ports.snapshot().allocated_ports).toEqual([])
    const port = await ports.allocate('federation')
    expect(ports.snapshot()).toMatchObject({
      worker_id: 'gw19',
      worker_offset: 4000,
      allocated_ports: [port],
      port_ranges: { federation: { available_ports: 0 } },
    })
  })

  it('falls back to the research range when the testing range is exhausted', async () => {
    const ports = open({ PYTEST_XDIST_WORKER: 'gw0' })
    for (let port = 24_200; port <= 24_399; port++)
      writeFileSync(lockPath(port), `gw0:${process.pid}:1\n`)
    const port = await ports.allocate()
    expect(port).toBeGreaterThanOrEqual(31_000)
    expect(port).toBeLessThanOrEqual(31_999)
  })

  it('releases ports after use, even if the use fails', async () => {
    const ports = open()
    expect(await ports.withPort('clients', (port) => port >= 16_000)).toBe(true)
    await expect(
      ports.withPorts(3, 'monitoring', () => {
        throw new Error('failed')
      }),
    ).rejects.toThrow('failed')
    expect(ports.snapshot().allocated_ports).toEqual([])
  })

  it('does not release a port that it does not own', async () => {
    const ports = open()
    const port = await ports.allocate('servers')
    writeFileSync(lockPath(port), `gw5:${process.ppid}:1\n`)
    ports.release(port)
    expect(readFileSync(lockPath(port), 'utf8')).toContain('gw5')
  })

  it('lists the categories when asked for an unknown one', async () => {
    await expect(open().allocate('mail' as PortCategory)).rejects.toThrow(
      /^Unknown port category mail: known are servers, clients, .*dns-tcp$/,
    )
  })

  it('has ranges that overlap at most at their ends', () => {
    const ranges = Object.values(PORT_RANGES).toSorted((a, b) => a.start - b.start)
    for (const [i, range] of ranges.entries()) {
      expect(range.end).toBeGreaterThan(range.start)
      if (i > 0) expect(range.start).toBeGreaterThanOrEqual(ranges[i - 1]?.end ?? 0)
    }
  })
})

describe('the port allocator with unusable lock files', () => {
  it('does not follow a symbolic link that has replaced its directory', async () => {
    const elsewhere = join(base, 'elsewhere')
    mkdirSync(elsewhere)
    writeFileSync(join(elsewhere, 'port_10000.lock'), '')
    utimesSync(join(elsewhere, 'port_10000.lock'), 1, 1)
    symlinkSync(elsewhere, join(base, 'mpreg_port_locks'))
    expect(await open().allocateMany(3, 'servers')).toHaveLength(3)
    expect(readdirSync(elsewhere)).toEqual(['port_10000.lock'])
  })

  it('hands out each port once, without locks, if no file can be written', async () => {
    const file = join(base, 'file')
    writeFileSync(file, '')
    allocator = createPortAllocator({ lockBase: file, environment: {} })
    const ports = await allocator.allocateMany(3, 'servers')
    expect(new Set(ports).size).toBe(3)
    expect(allocator.snapshot().allocated_ports).toEqual(ports)
  })

  it.skipIf(lacksProgram('mkfifo'))(
    'neither blocks on a pipe nor reads a long file that is in the place of a lock',
    async () => {
      const ports = open()
      const port = await ports.allocate('servers')
      ports.release(port)
      writeFileSync(lockPath(port), `gw3:${process.pid}:1\n`.padEnd(1_000_000))
      expect(await ports.allocate('servers', port)).not.toBe(port)
      rmSync(lockPath(port))
      execFileSync('mkfifo', [lockPath(port)])
      expect(await ports.allocate('servers', port)).not.toBe(port)
    },
  )
})

/** A user who is not root and owns nothing in the temporary directory. */
const OTHER_USER_ID = 65_534

describe.skipIf(process.geteuid?.() !== 0)(
  'the port allocator of a second user (run as root, which plays both users)',
  () => {
    beforeEach(() => chmodSync(base, 0o1777))

    const asOther = async (count: number) => {
      const child = fork(program, [base, String(count), String(OTHER_USER_ID)])
      return { ports: await portsOf(child), end: () => child.disconnect() }
    }

    it('locks in the same directory, and neither user gets a port of the other', async () => {
      const mine = await open().allocateMany(3, 'servers')
      const other = await asOther(3)
      expect(new Set([...mine, ...other.ports]).size).toBe(6)
      expect(readdirSync(join(base, 'mpreg_port_locks'))).toHaveLength(6)
      other.end()
    })

    it('uses its own directory if that of the first user is not shared', async () => {
      const mine = await open().allocateMany(2, 'servers')
      chmodSync(join(base, 'mpreg_port_locks'), 0o755)
      const other = await asOther(2)
      expect(new Set([...mine, ...other.ports]).size).toBe(4)
      expect(readdirSync(join(base, `mpreg_port_locks_${OTHER_USER_ID}`))).toHaveLength(2)
      other.end()
    })

    it('starts even if only the first user may write', async () => {
      await open().allocate('servers')
      chmodSync(base, 0o755)
      const other = await asOther(2)
      expect(other.ports).toHaveLength(2)
      other.end()
    })

    it('is not blocked from a port by stale locks that it may not remove', async () => {
      await open().allocate('servers')
      allocator?.close()
      // The stale locks cover many ports from the start of the range, because other processes on
      // this machine take and release ports there.
      const stale = Array.from({ length: 200 }, (_, i) => PORT_RANGES.servers.start + i)
      for (const port of stale) writeFileSync(lockPath(port), `master:${DEAD_PID}:1\n`)
      const other = await asOther(1)
      expect(stale).toContain(other.ports[0])
      other.end()
    })
  },
)

/**
 * Runs three nodes of one cluster under load. Each node can be replaced by one of another release.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { vi } from 'vitest'
import { type ClusterClient, connectCluster } from '../../src/client-node.ts'
import type { SettingsInput } from '../../src/node/app/index.ts'

const PROGRAM = fileURLToPath(new URL('../support/member-process.ts', import.meta.url))
export const PRESENT = new URL('../../src/index.ts', import.meta.url).href
const PATIENCE = { timeout: 60_000, interval: 50 }
export const NAMES = ['oak', 'elm', 'ash'] as const
export type Name = (typeof NAMES)[number]

export interface Trio {
  readonly urls: readonly string[]
  /**
   * Stops a node as a service manager would, and starts another release in its place. Resolves when
   * the node has rejoined the cluster.
   */
  replace(name: Name, entry: string, settings?: SettingsInput): Promise<void>
  end(): Promise<void>
}

export async function startTrio(
  entryOf: (name: Name) => string,
  settingsOf: (name: Name) => SettingsInput = () => ({}),
): Promise<Trio> {
  const ports = await freePorts(NAMES.length)
  const urls = ports.map((port) => `ws://127.0.0.1:${port}`)
  const running = new Map<Name, ChildProcess>()

  async function start(name: Name, release: string, more: SettingsInput): Promise<void> {
    const at = NAMES.indexOf(name)
    const settings: SettingsInput = {
      port: ports[at] ?? 0,
      name,
      clusterId: 'shop',
      peers: urls.filter((_, index) => index !== at),
      logLevel: 'ERROR',
      ...more,
    }
    running.delete(name)
    const child = spawn(
      process.execPath,
      [PROGRAM, release, JSON.stringify(settings), `${running.size}`],
      {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      },
    )
    running.set(name, child)
    const exited = once(child, 'exit').then(([code]) =>
      Promise.reject(new Error(`${name} ended with ${code}`)),
    )
    await Promise.race([once(child, 'message'), exited])
    exited.catch(() => {})
  }

  for (const name of NAMES) await start(name, entryOf(name), settingsOf(name))
  return {
    urls,
    async replace(name, release, settings = {}) {
      const child = running.get(name) as ChildProcess
      const exited = once(child, 'exit')
      child.kill('SIGTERM')
      const [code] = await exited
      if (code !== 0) throw new Error(`${name} ended with ${code}`)
      await start(name, release, settings)
    },
    async end() {
      const ended = [...running.values()]
        .filter(({ exitCode }) => exitCode === null)
        .map((child) => once(child, 'exit'))
      for (const child of running.values()) child.kill('SIGKILL')
      await Promise.all(ended)
    },
  }
}

/** A running load, with its errors and counters. */
export interface Load {
  /** The errors of failed calls. */
  readonly failures: readonly string[]
  /** The errors of the queue's senders and consumers. A refused message is sent again. */
  readonly refusals: readonly string[]
  readonly calls: number
  /** The number of messages that the queue has accepted. */
  readonly sent: number
  sendTo(queue: string): void
  /** Stops calling and sending, and waits until every message has been consumed. */
  end(): Promise<void>
}

const CALLERS = 4
/** The pause between two calls of one caller. */
const PAUSE_MS = 5

export async function startLoad(urls: readonly string[]): Promise<Load> {
  const client: ClusterClient = await connectCluster({ seeds: urls })
  const failures: string[] = []
  const refusals: string[] = []
  const consumed = new Set<number>()
  const working: Promise<void>[] = []
  let calls = 0
  let sent = 0
  let isEnding = false

  async function repeat(faults: string[], run: () => Promise<void>): Promise<void> {
    while (!isEnding) {
      await run().catch((error: Error) => faults.push(String(error)))
      await sleep(PAUSE_MS)
    }
  }
  for (let caller = 0; caller < CALLERS; caller++) {
    working.push(
      repeat(failures, async () => {
        const cents = await client.call('price', 'fig')
        if (cents !== 75) throw new Error(`a fig costs ${cents}`)
        calls++
      }),
    )
  }
  return {
    failures,
    refusals,
    get calls() {
      return calls
    },
    get sent() {
      return sent
    },
    sendTo(queue) {
      client.consume<number>(queue, ({ payload }) => void consumed.add(payload), {
        onError: (error) => refusals.push(String(error)),
      })
      working.push(
        repeat(refusals, async () => {
          await client.send(queue, sent)
          sent++
        }),
      )
    },
    async end() {
      isEnding = true
      await Promise.all(working)
      await vi.waitFor(() => {
        const missing = Array.from({ length: sent }, (_, no) => no).filter(
          (no) => !consumed.has(no),
        )
        if (missing.length > 0)
          throw new Error(
            `${missing.length} of ${sent} messages were not consumed: ${missing.slice(0, 5)}`,
          )
      }, PATIENCE)
      await client.close()
    },
  }
}

async function freePorts(count: number): Promise<number[]> {
  const servers = await Promise.all(
    Array.from({ length: count }, async () => {
      const server = createServer().listen(0, '127.0.0.1')
      await once(server, 'listening')
      return server
    }),
  )
  return Promise.all(
    servers.map(async (server) => {
      const { port } = server.address() as { port: number }
      server.close()
      await once(server, 'close')
      return port
    }),
  )
}

/** The places where generated streams of events run. */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { Client } from 'pg'
import { expect, onTestFinished } from 'vitest'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { connect, type Node, type SettingsInput } from '../../../src/index.ts'
import { freePorts } from '../../../src/tools/testing/index.ts'
import { pause, simulated, type World } from '../workflows/generated/worlds.ts'
import { checkStream } from './generated.ts'

export const MEMBER = new URL('../../support/member-process.ts', import.meta.url)
export const ENTRY = new URL('../../../src/index.ts', import.meta.url).href

/** Every fourth seed has no faults, and half of those have no storage. */
export async function checkSimulated(seed: number): Promise<void> {
  const hasFaults = seed % 4 !== 0
  const world = await simulated(seed, false, { isVolatile: seed % 8 === 4 })
  const lateMs = await checkStream(world, { seed, hasFaults })
  if (!hasFaults) expect(lateMs).toBeLessThan(1_000)
}

export async function connectionTo(url: string): Promise<Client> {
  const client = new Client({ connectionString: url })
  await client.connect()
  onTestFinished(() => client.end())
  return client
}

/** Each node is a process, which a restart kills. A client stands for it. */
export async function inProcesses(storages: readonly SettingsInput[]): Promise<World> {
  const env = createRealEnv({ log: silentLog })
  const ports = await freePorts(2)
  const peers = ports.map((port) => `ws://127.0.0.1:${port}`)
  const quiet = { host: '127.0.0.1', monitoringEnabled: false, logLevel: 'CRITICAL' }
  const children: ChildProcess[] = []
  const clients = new Map<number, { close(): Promise<void> }>()
  async function start(index: number): Promise<void> {
    const own = { name: `n${index}`, port: ports[index], enableDefaultQueue: true }
    const settings = JSON.stringify({ ...quiet, ...storages[index], ...own, peers })
    children[index] = fork(MEMBER, [ENTRY, settings, '1'], { execArgv: [] })
    await once(children[index], 'message')
    clients.set(index, await connect(peers[index] as string))
  }
  async function kill(index: number): Promise<void> {
    const [child, client] = [children[index], clients.get(index)]
    clients.delete(index)
    if (child?.kill('SIGKILL')) await once(child, 'exit')
    await client?.close()
  }
  await Promise.all([0, 1].map(start))
  return {
    env,
    isReal: true,
    isApart: false,
    node: (index) => clients.get(index) as unknown as Node,
    restart: (index) => kill(index).then(() => start(index)),
    async freeze(index, ms) {
      children[index]?.kill('SIGSTOP')
      await pause(env, ms)
      children[index]?.kill('SIGCONT')
    },
    async meet() {},
    settle: (promise) => promise,
    close: async () => void (await Promise.all([0, 1].map(kill))),
  }
}

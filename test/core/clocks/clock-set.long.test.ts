/**
 * Changes the clock of a real node with storage, and restarts the node with the changed clock. If
 * an expected event never happens, the test times out.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { freePorts } from '../../../src/tools/testing/free-ports.ts'

const HOUR = 3_600
const DAY = 24 * HOUR
const YEAR = 365 * DAY

describe('a node with storage whose clock is changed', () => {
  let directory: string
  let url: string
  let child: ChildProcess
  let client: Client
  /** The current offset of the node's clock. */
  let seconds = 0

  async function start(): Promise<void> {
    const settings = {
      port: Number(new URL(url).port),
      monitoringEnabled: false,
      logLevel: 'CRITICAL',
      enableDefaultQueue: true,
      enableDefaultCache: true,
      coordinationMembers: [url],
      persistenceConfig: { mode: 'sqlite', dataDir: directory },
    }
    const program = new URL('clock-node.ts', import.meta.url)
    const env = { ...process.env, NODE_COMPILE_CACHE: join(directory, 'compiled') }
    child = fork(program, [JSON.stringify(settings), `${seconds}`], { env })
    await once(child, 'message')
    client = await connect(url)
  }
  async function stop(): Promise<void> {
    await client.close()
    child.kill('SIGTERM')
    await once(child, 'exit')
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'mpreg-clocks-'))
    const [port] = await freePorts(1)
    url = `ws://127.0.0.1:${port}`
    await start()
    for (const queue of ['ticks', 'later']) await client.call('queue_create', queue)
    await client.call('queue_schedule', 'ticks', 'tick', '* * * * * *')
  })
  afterAll(async () => {
    await stop()
    rmSync(directory, { recursive: true })
  })

  /** Resolves with the number of seconds from the start until the delayed message arrived. */
  async function later(startMs: number): Promise<number> {
    for (;;) {
      const [message] = (await client.call('queue_receive', 'later', 1, 5)) as {
        readonly message_id: string
      }[]
      if (message === undefined) continue
      await client.call('queue_ack', 'later', message.message_id)
      return (performance.now() - startMs) / 1000
    }
  }

  /** Resolves with the number of seconds from the start until the cache entry expired. */
  async function gone(key: string, startMs: number): Promise<number> {
    while ((await client.cache.get(key)) !== undefined) await pause(200)
    return (performance.now() - startMs) / 1000
  }

  it.each([
    ['two hours ahead', 2 * HOUR],
    ['right again', 0],
    ['a day ahead', DAY],
    ['a day back', -DAY],
    ['a year ahead', YEAR],
    ['a year back', -YEAR],
    ['right at last', 0],
  ])('%s: everything keeps working, also after a restart', async (_, given) => {
    let ticks = 0
    const ticking = Promise.withResolvers<void>()
    const lease = await client.coordination.lock(`nightly ${given}`, { leaseSeconds: 3 })
    const startMs = performance.now()
    await client.send('later', 'delayed', { delaySeconds: 4 })
    await client.cache.put('clock:before', given, { ttlSeconds: 600 })
    await client.cache.put('clock:short', given, { ttlSeconds: 5 })

    seconds = given
    child.send(seconds)
    await once(child, 'message')
    const setMs = performance.now()
    const consumer = client.consume('ticks', () => {
      // The first ticks may have been queued before the clock was changed.
      if (performance.now() > setMs + 2_000 && ++ticks === 3) ticking.resolve()
    })
    expect(await later(startMs)).toBeGreaterThan(3.9)
    await ticking.promise
    await consumer.stop()
    expect(await gone('clock:short', startMs)).toBeGreaterThan(4.9)
    // The previous step left this key in storage, but it is not in memory.
    await client.cache.put('clock:after', given)
    expect(await client.cache.get('clock:after')).toBe(given)
    // Waits longer than the lease of the lock, which the client must renew.
    await pause(2_000)
    expect(lease.signal.aborted).toBe(false)
    await expect(client.coordination.lock(`nightly ${given}`, { timeoutMs: 500 })).rejects.toThrow()
    await lease.release()

    const againMs = performance.now()
    await client.send('later', 'over the restart', { delaySeconds: 15 })
    await client.cache.put('clock:restart', given, { ttlSeconds: 20 })
    // The node records the offset of its clock every five seconds.
    await pause(6_000)
    await stop()
    await start()
    expect(await later(againMs)).toBeGreaterThan(14.9)
    expect(await gone('clock:restart', againMs)).toBeGreaterThan(19.9)
    expect(await client.cache.get('clock:before')).toBe(given)
  })
})

/**
 * An MPREG client that keeps sending new values to a node, either into its cache or to a function
 * that discards them.
 */
import { setInterval } from 'node:timers/promises'
import { connect } from '../../src/client-node.ts'
import { roleInput, serveRole } from '../role.ts'

export interface CacheLoad {
  readonly valueBytes: number
  readonly isKept: boolean
  readonly perSecond: number
  readonly seconds: number
}

const EVERY_MS = 1
/**
 * The longest timer delay that the sender catches up on. Timers can be this late in any process.
 */
const CAUGHT_UP_MS = 3

const client = await connect(roleInput<{ readonly url: string }>().url)
let number = 0

function put(valueBytes: number): Promise<unknown> {
  return client.cache.put(`bench:entry-${number++}`, `${number}`.padEnd(valueBytes, 'x'))
}

function call(valueBytes: number): Promise<unknown> {
  return client.call('bench.length', `${number++}`.padEnd(valueBytes, 'x'))
}

const operations = {
  /**
   * Stores values as fast as the node accepts them, `inFlight` at a time.
   * @returns Values per second.
   */
  async fill({
    count,
    inFlight,
    valueBytes,
  }: {
    readonly count: number
    readonly inFlight: number
    readonly valueBytes: number
  }): Promise<number> {
    const startedMs = performance.now()
    const end = number + count
    async function fill(): Promise<void> {
      while (number < end) await put(valueBytes)
    }
    await Promise.all(Array.from({ length: inFlight }, fill))
    return (count / (performance.now() - startedMs)) * 1000
  },
  /**
   * Sends values at a steady rate. Values that became due while this process was stalled are
   * skipped, because sending them in a burst would be a different workload.
   * @returns Values per second.
   */
  async send({ isKept, perSecond, seconds, valueBytes }: CacheLoad): Promise<number> {
    const startedMs = performance.now()
    const first = number
    let lastMs = startedMs
    let due = 0
    let latest: Promise<unknown> | undefined
    for await (const _ of setInterval(EVERY_MS)) {
      const nowMs = performance.now()
      if (nowMs - startedMs >= seconds * 1000) break
      due += (perSecond * Math.min(nowMs - lastMs, CAUGHT_UP_MS)) / 1000
      lastMs = nowMs
      for (; due >= 1; due--) latest = isKept ? put(valueBytes) : call(valueBytes)
    }
    // Replies arrive in order, so it is enough to await the last one.
    await latest
    return ((number - first) / (performance.now() - startedMs)) * 1000
  },
}
export type CacheFiller = typeof operations
serveRole(operations)

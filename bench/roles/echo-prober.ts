/**
 * Times echo calls at a fixed rate without waiting for replies, so that a stall of the node shows
 * up in every call that it delays.
 */
import { setInterval } from 'node:timers/promises'
import { connect } from '../../src/client-node.ts'
import { roleInput, serveRole } from '../role.ts'

const EVERY_MS = 2

const client = await connect(roleInput<{ readonly url: string }>().url)
const operations = {
  /** @returns The durations of the calls in milliseconds, in ascending order. */
  async time({ seconds }: { readonly seconds: number }): Promise<readonly number[]> {
    const times: number[] = []
    const calls: Promise<void>[] = []
    const endMs = performance.now() + seconds * 1000
    async function call(): Promise<void> {
      const startedMs = performance.now()
      await client.call('bench.echo', 'x')
      times.push(performance.now() - startedMs)
    }
    for await (const _ of setInterval(EVERY_MS)) {
      if (performance.now() >= endMs) break
      calls.push(call())
    }
    await Promise.all(calls)
    return times.sort((a, b) => a - b)
  },
}
export type EchoProber = typeof operations
serveRole(operations)

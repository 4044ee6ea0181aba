/** A function that hangs, works for a moment and hangs again has one fault, and not many. */

import { expect, it } from 'vitest'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import { sampleOf } from '../../support/sampled.ts'
import { application } from './sim-application.ts'

/** Downloads fill the thread pool whenever their share stalls, and logins then wait for it too. */
async function withShare(nodes: number) {
  const world = await application(nodes)
  const { fabric, load, pause, problemsAfter } = world
  let stall: Promise<void> | undefined
  let isFull = false
  for (const index of fabric.live) {
    const node = fabric.node(index)
    node.register('download', async () => stall)
    node.register('login', async () => isFull && stall)
    // The real probe takes real time, so a simulated node has none.
    const { waits } = node.debugWork() as WorkTable
    waits.add({
      report(report) {
        const pool = { kind: 'thread_pool', name: 'thread pool', text: 'the thread pool' }
        if (isFull) report.presumedWait = { ...pool, ms: 3_000, is_fault: true }
      },
    })
    load(700, () => node.call('download'))
    load(1_000, () => node.call('login'))
  }
  await problemsAfter(90)
  async function stallRepeatedly(times: number, stuckMs: number, freeMs: number) {
    for (let left = times; left > 0; left--) {
      stall = pause(stuckMs)
      await pause(stuckMs - 4_000)
      isFull = true
      await stall
      isFull = false
      await pause(freeMs)
    }
  }
  return { ...world, stallRepeatedly }
}

it.each(
  sampleOf([
    { nodes: 3, stuckMs: 8_000, freeMs: 500, offsetSeconds: 0, pollSeconds: 1 },
    { nodes: 1, stuckMs: 8_000, freeMs: 500, offsetSeconds: 1, pollSeconds: 5 },
    { nodes: 1, stuckMs: 8_000, freeMs: 500, offsetSeconds: 3, pollSeconds: 5 },
    { nodes: 1, stuckMs: 7_000, freeMs: 20_000, offsetSeconds: 0, pollSeconds: 1 },
  ]),
)(
  'lists a recurring hang as one steady problem with its cause, until it stops: %o',
  async (plan) => {
    const { freeMs, nodes, offsetSeconds, pollSeconds, stuckMs } = plan
    const { fabric, problemsAfter, stallRepeatedly } = await withShare(nodes)
    const periodSeconds = (stuckMs + freeMs) / 1000
    await fabric.advance(1000 * offsetSeconds)
    void stallRepeatedly(32, stuckMs, freeMs)
    const ids = new Set<string | undefined>()
    for (let seconds = 0; seconds < 31 * periodSeconds; seconds += pollSeconds) {
      const [first] = await problemsAfter(pollSeconds)
      if (seconds < 4 * periodSeconds) continue
      expect(first?.summary, `after ${seconds} s`).toMatch(
        /'download'.* keeps hanging.* less than 1 m?s.*thread pool/,
      )
      ids.add(first?.id)
    }
    expect(ids.size).toBe(1)
    expect(JSON.stringify(await problemsAfter(90))).not.toContain('keeps hanging')
    expect(await problemsAfter(400)).toEqual([])
  },
)

it('does not say that a function works again while it hangs on another node', async () => {
  const { fabric, load, pause, problemsAfter } = await application(2)
  let stalls: Promise<void>[] = []
  for (const index of fabric.live) {
    fabric.node(index).register('download', async () => stalls[index])
    load(500, () => fabric.node(index).call('download'))
  }
  await problemsAfter(90)
  stalls = [pause(12_000), pause(29_000)]
  const [first] = await problemsAfter(25)
  expect(first?.summary).toContain('of node ws://n1:7000 does not finish')
})

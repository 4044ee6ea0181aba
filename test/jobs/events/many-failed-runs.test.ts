/** A key may have more failed runs than it may have open ones. */
import { expect, it, vi } from 'vitest'
import { TriggeredRuns } from '../../../src/jobs/server/events/triggered-runs.ts'
import { createTestFabric } from '../../../src/testing.ts'

const RUNS = 510

it('gives an event to all failed runs of its key, with at most 500 requests at once', async () => {
  using fabric = await createTestFabric({ nodes: 1, seed: 1 })
  const node = fabric.node(0)
  let failed = 0
  function fail(): never {
    failed++
    throw new Error('outage')
  }
  const triggers = { on: { event: 'placed', key: 'key' }, receives: 'paid' }
  await fabric.settle(node.workflow('w', fail, triggers).ready)
  const data = { key: 'x' }
  await fabric.settle(
    node.events.sendMany(Array.from({ length: RUNS }, () => ({ name: 'placed', data }))),
  )
  await fabric.until(() => failed >= RUNS, 60_000)
  await fabric.advance(1_000)

  const { signal } = TriggeredRuns.prototype
  let [running, peak] = [0, 0]
  using _ = vi.spyOn(TriggeredRuns.prototype, 'signal').mockImplementation(function (
    this: TriggeredRuns,
    ...args
  ) {
    peak = Math.max(peak, ++running)
    return signal.apply(this, args).finally(() => running--)
  })
  const sent = await fabric.settle(node.events.send('paid', data))
  expect(await fabric.settle(sent.effects())).toHaveLength(RUNS)
  expect(peak).toBeLessThanOrEqual(500)
})

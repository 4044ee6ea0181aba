import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { WorkTable } from './work-table.ts'

it('does not take two minutes of a fault for the usual duration of a young node', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const table = new WorkTable(env, () => 'web')
  table.onInterval(() => {})
  const series = table.series('call', {})
  for (const ms of [...Array(6).fill(25), ...Array(12).fill(30_000)]) {
    series.meter('checkout', {}).done(ms)
    await env.advance(10_000)
  }
  expect(table.examples.usual.of({ kind: 'call', name: 'checkout' })).toBeLessThan(40)
})

import { expect, it } from 'vitest'
import { observedTable } from '../../../test/support/observed-table.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { FunctionWindow } from './function-window.ts'

it('has the rates of the last minute and the durations of the last five', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const table = observedTable(env)
  const window = new FunctionWindow(env.clock, table.recent('call'))
  await env.advance(60_000)
  for (let call = 0; call < 24; call++) table.meter('call', 'quote', { version: '1' }).done(40)
  for (let call = 0; call < 6; call++)
    table.meter('call', 'quote', { operation: 'forward' }).failed('down', 40)
  table.meter('call', 'unknown', { operation: 'request' }).lost('refused')
  await env.advance(10_000)
  expect(window.rates()).toEqual([{ name: 'quote', calls_per_second: 0.5, failed_per_second: 0.1 }])
  await env.advance(60_000)
  expect(window.rates()).toEqual([{ name: 'quote', calls_per_second: 0, failed_per_second: 0 }])
  expect(Math.abs((window.p95Of('quote') ?? 0) - 40)).toBeLessThan(8)
  expect(window.slowest()).toMatchObject({ function: 'quote', mean_ms: 40, share: 1 })
  await env.advance(240_000)
  expect([window.rates(), window.p95Of('quote')]).toEqual([[], null])
})

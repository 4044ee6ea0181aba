import { expect, it } from 'vitest'
import { observedTable } from '../../../../test/support/observed-table.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { mostFailedRequests } from './failed-requests.ts'

it('names the function with the most failures of the last minutes, and its most frequent reason', async () => {
  const env = createVirtualEnv({ seed: 1 })
  const table = observedTable(env)
  const most = () => mostFailedRequests(table.recent('request'))
  function fail(fun: string, error: string): void {
    const meter = table.meter('request', fun)
    meter.failed(error)
    meter.note({ error, at: env.clock.wall(), atMs: env.clock.monotonic() })
  }
  table.meter('request', '').done(1)
  expect(most()).toBeUndefined()
  for (let time = 0; time < 50; time++) fail('old', 'gone')
  await env.advance(400_000)
  for (let time = 0; time < 20; time++) fail('pay', `no order ${time}`)
  for (let time = 0; time < 5; time++) fail('pay', 'down')
  await env.advance(12_000)
  for (let time = 0; time < 15; time++) fail('ship', 'late')
  expect(most()).toEqual({
    function: 'pay',
    reason: 'no order 19',
    isOwnError: true,
    failed: 25,
    total: 40,
    functions: [
      ['pay', 25],
      ['ship', 15],
    ],
    last_at: env.clock.wall() - 12,
    any_last_at: env.clock.wall(),
  })
})

it('counts no successes for a request without a function name', () => {
  const table = observedTable(createVirtualEnv({ seed: 1 }))
  table.meter('request', '').count(300)
  table.meter('request', '').failed('refused')
  table.meter('request', 'pay').allFailed(100, 'down')
  expect(mostFailedRequests(table.recent('request'))).toMatchObject({ function: 'pay', total: 101 })
})

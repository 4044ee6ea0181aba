/** A problem names only a change that has happened, and that can have harmed its work. */
import { describe, expect, it } from 'vitest'
import type { SettingsInput } from '../../../src/core/settings/index.ts'
import type { WorkChange } from '../../../src/core/wire/index.ts'
import {
  afterHealthyMinute,
  Bench,
  healthy,
  quote,
  slow,
  timed,
} from '../../support/judge-bench.ts'
import { measuredFabric } from '../../support/measured-fabric.ts'

describe('an error of the application on one node', () => {
  it.each<SettingsInput>([
    { logFormat: 'json' },
    { cacheCapacityMb: 7 },
    { rpcRequestTimeoutSeconds: 20 },
  ])('is not blamed on %j, which that node has always had', async (settings) => {
    using world = await measuredFabric(3, (index) => (index === 2 ? settings : {}))
    const { fabric } = world
    let calls = 0
    for (const index of [1, 2])
      fabric.register(index, 'reserve', () => {
        if (index === 2 && ++calls % 4 === 0) throw new Error('no such shelf')
      })
    await fabric.advance(5_000)
    const shop = await world.program('shop', 0)
    fabric.env(0).timers.every(100, () => void shop.call('reserve').catch(() => {}))
    await fabric.advance(70_000)
    const problem = fabric.problems(0).find(({ code }) => code === 'work_failing')
    expect(problem?.summary).toContain('on n2')
    expect(`${problem?.summary} ${problem?.remedy}`).not.toMatch(
      /change|setting|log_format|cache_|rpc_|=/,
    )
  })
})

describe('a setting', () => {
  const setting = (fields: Partial<WorkChange>) =>
    ({ kind: 'setting', summary: 'x is 1', labels: { node: 'api-1' }, ...fields }) as const
  const errors = { Oops: { count: 40, example: 'Oops' } }
  const failing = quote({ ...timed(80, 9), failures: 40, errors })

  it.each([
    ['rpc', 'failures', true],
    ['logging', 'slowness', true],
    ['a later release', 'failures', true],
    ['logging', 'failures', false],
    ['cache', 'slowness', false],
  ])('of %s that has just changed is named for %s of calls: %s', (section, symptom, isNamed) => {
    const bench = afterHealthyMinute()
    bench.changed(setting({ section }))
    const [summary = ''] = bench.run(6, [symptom === 'failures' ? failing : slow])
    expect([summary.includes('quote'), summary.includes('x is 1')]).toEqual([true, isNamed])
  })

  it('that a restart has left as it was is not named for what began with that restart', () => {
    const bench = afterHealthyMinute()
    bench.changed(setting({ section: 'rpc', comparison: 'unchanged' }))
    expect(bench.run(6, [slow])).toEqual([expect.not.stringContaining('x is 1')])
  })

  it('in which the only slow node differs is named as a difference, and not as a change', () => {
    const bench = new Bench()
    bench.changed(setting({ section: 'rpc', comparison: 'unchanged' }))
    bench.run(8, [slow, { ...healthy, labels: { ...healthy.labels, node: 'api-2' } }])
    const { remedy, summary } = bench.roots()[0]?.finding ?? {}
    expect(summary).toContain('A setting differs there: x is 1.')
    expect(`${summary} ${remedy}`).not.toContain('change')
  })
})

it('takes a function that a restarted node registers again for no new version', () => {
  const bench = afterHealthyMinute()
  const labels = { node: 'api-1', version: '1.0.0' }
  bench.changed({ kind: 'start', summary: 'api-1 started', labels: { node: 'api-1' } })
  const subjects = [{ kind: 'call', name: 'quote' }] as const
  bench.changed({ kind: 'version', summary: 'quote 1.0.0 started', labels, subjects })
  expect(bench.run(6, [quote(timed(80, 450), labels)])).toEqual([
    expect.stringContaining(': api-1 started.'),
  ])
})

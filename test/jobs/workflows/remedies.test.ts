/** Common mistakes in a workflow are noticed, and their messages say what to write instead. */
import { expect, it, onTestFinished, vi } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'

const HOUR_MS = 3_600_000

async function begin(definition: (run: RunContext, dueMs: number) => unknown) {
  const fabric = await createTestFabric({ nodes: 1, seed: 1 })
  onTestFinished(() => fabric[Symbol.dispose]())
  fabric.node(0).workflow('sla', async (run) => definition(run, (await run.now('began')) + HOUR_MS))
  const run = await fabric.settle(fabric.node(0).workflows.start('sla', null))
  await fabric.advance(10_000)
  const log = fabric
    .records(0)
    .map(({ message }) => message)
    .join('\n')
  return { fabric, log, status: () => fabric.settle(run.status()) }
}

it.for([
  ['Unix milliseconds', (ms: number) => ms],
  ['a date', (ms: number) => new Date(ms)],
  ['a stored date', (ms: number) => new Date(ms).toJSON()],
  ['a time with an offset', (ms: number) => new Date(ms + HOUR_MS).toJSON().replace('Z', '+01:00')],
] as const)('a run sleeps until %s', async ([, timeOf]) => {
  const { fabric, log, status } = await begin((run, ms) => run.sleep('due', { until: timeOf(ms) }))
  await fabric.skip(HOUR_MS - 60_000)
  expect((await status()).state).toBe('suspended')
  await fabric.skip(120_000)
  expect([(await status()).state, log]).toEqual([
    'completed',
    expect.not.stringContaining('decades'),
  ])
})

it.for([{ until: '2030-01-31T09:00' }, { until: '5000' }, { until: null }, '2030-01-31T09:00Z'])(
  'a sleep for %j is refused',
  async (time) => {
    const { status } = await begin((run) => run.sleep('due', time as never))
    expect((await status()).error).toContain('pass { until }')
    expect((await status()).error).not.toContain('[object')
  },
)

it('warns of a timestamp in place of a duration, but not of a deliberate century', async () => {
  expect((await begin((run, ms) => run.sleep('due', ms))).log).toContain("('due', { until: time })")
  expect((await begin((run, timeoutMs) => run.waitFor('go', { timeoutMs }))).log).toContain(
    'decades',
  )
  expect((await begin((run) => run.sleep('due', 876_000 * HOUR_MS))).log).not.toContain('decades')
})

it('refuses a step that lists one limit twice', async () => {
  const limit = [{ name: 'a' }, { name: 'a' }]
  const { status } = await begin((run) => run.step('ask', () => 1, { limit }))
  expect((await status()).error).toContain('with different names')
})

it('prints the TypeError of a step in a test fabric once, and no other error', async () => {
  using warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  await begin((run) => run.step('ask', () => Promise.reject(new Error('declined'))))
  await begin((run) => run.step('ask', () => Reflect.get({}, 'fake').ask()))
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/step 'ask' .* TypeError: Cannot read/)]])
})

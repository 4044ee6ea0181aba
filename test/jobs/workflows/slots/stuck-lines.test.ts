/** What the doctor says about the runs that wait for a slot of their key. */
import { expect, it } from 'vitest'
import type { SettingsInput, StartOptions } from '../../../../src/index.ts'
import { setUp } from '../sim-world.ts'

/** A run waits for an approval, sleeps, or works for the given time. */
async function withSlots(settings: SettingsInput = {}) {
  const { fabric, node, pause } = await setUp(settings, 1, true)
  const worker = node.workflow(
    'publish',
    (run, ms: number | null | 'sleeps') => {
      if (ms === 'sleeps') return run.sleep('a day', 86_400_000)
      return ms === null ? run.waitFor('approved') : run.step('work', () => pause(ms))
    },
    { queue: { maxOpenPerKey: 1 } },
  )
  await fabric.settle(worker.ready)
  const start = (ms: number | null | 'sleeps', options: StartOptions) =>
    fabric.settle(node.workflows.start('publish', ms, options))
  const held = () => fabric.problems(0).filter(({ code }) => code === 'slot_held')
  /** Returns all summaries that appear while the work is repeated every five seconds. */
  async function during(seconds: number, work: (at: number) => unknown = () => {}) {
    const seen = new Set<string>()
    for (let at = 0; at < seconds / 5; at++) {
      await work(at)
      await fabric.advance(5_000)
      for (const { summary } of held()) seen.add(summary)
    }
    return [...seen]
  }
  return { during, fabric, held, start }
}

const ACME = { fairKey: 'acme' }

it.each([{}, { persistenceConfig: { mode: 'memory' } }] as const)(
  'names the run that holds up a growing line within two minutes, until it goes on (%j)',
  async (settings) => {
    const { during, fabric, held, start } = await withSlots(settings)
    const holder = await start(null, { ...ACME, id: 'forgotten' })
    await during(110, async () => [await start(10, ACME), await start(10, { fairKey: 'other' })])
    expect(held()).toMatchObject([
      {
        severity: 'warning',
        command: 'mpreg workflow show publish forgotten',
        remedy: expect.stringMatching(
          /workflow cancel publish forgotten.*timeoutMs.*maxOpenPerKey/,
        ),
        summary: expect.stringMatching(
          /^\d+ runs of workflow 'publish' wait for a slot of key 'acme', the oldest for \d+ s, and their line does not move. Run forgotten has the slot. This work is held up by that run, which has waited .+ for signal 'approved'.$/,
        ),
      },
    ])
    await during(400)
    expect(held()).toHaveLength(1)
    await fabric.settle(holder.signal('approved', null))
    await during(90)
    expect(held()).toEqual([])
  },
)

it.each([
  [3_600_000, /slot. This work is held up by step 'work' in that run, which/],
  ['sleeps', /move. Run first has the slot. It waits for a timer.$/],
] as const)('says only once whether the holder hangs or sleeps (%s)', async (plan, words) => {
  const { during, held, start } = await withSlots()
  await start(plan, { ...ACME, id: 'first' })
  await during(100, () => start(10, ACME))
  expect(held()).toMatchObject([
    { summary: expect.stringMatching(words), command: 'mpreg workflow show publish first' },
  ])
})

it('says nothing about a batch, even if each of its runs takes minutes', async () => {
  const { during, start } = await withSlots()
  for (let left = 20; left > 0; left--) await start(200_000, ACME)
  expect(await during(450)).toEqual([])
})

it('says nothing about a line that grows while it moves', async () => {
  const { during, start } = await withSlots()
  expect(await during(300, () => start(40_000, ACME))).toEqual([])
})

it('says nothing about one run that takes twice as long as those before it', async () => {
  const { during, start } = await withSlots()
  expect(await during(300, (at) => start(at === 3 ? 95_000 : 45_000, ACME))).toEqual([])
})

it('says nothing about runs with a delay, or about many keys with one waiting run', async () => {
  const { during, start } = await withSlots()
  await start(null, ACME)
  const seen = await during(200, async (at) => {
    await start(10, { ...ACME, delaySeconds: 3_600 })
    for (const ms of [null, 10]) await start(ms, { fairKey: `user-${at}` })
  })
  expect(seen).toEqual([])
})

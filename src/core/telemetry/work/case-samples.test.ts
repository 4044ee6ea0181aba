import { expect, it } from 'vitest'
import { CaseSamples } from './case-samples.ts'

function setUp() {
  const time = { ms: 0 }
  const clock = { monotonic: () => time.ms, wall: () => 1_000_000 + time.ms / 1000 }
  const samples = new CaseSamples(clock, () => 'a')
  function offer(name: string, error = ''): boolean {
    const isDrawn = samples.draws('call', name, 1, error !== '', time.ms)
    if (isDrawn) samples.keep({ id: '', ms: 1, error, labels: {}, attributes: [] })
    return isDrawn
  }
  const kept = (name: string) => samples.of({ kind: 'call', name }).flatMap(({ cases }) => cases)
  return { kept, offer, samples, time }
}

it('describes few cases of busy work, and still keeps its one failure', () => {
  const { kept, offer, time } = setUp()
  offer('busy', 'no')
  let drawn = 0
  for (; time.ms < 100_000; time.ms += 1) drawn += Number(offer('busy'))
  expect(drawn).toBeLessThan(500)
  expect(kept('busy')).toHaveLength(33)
  expect(kept('busy').filter(({ error }) => error === 'no')).toHaveLength(1)
})

it('stays bounded with any number of names, and has room again when they are idle', () => {
  const { kept, offer, samples, time } = setUp()
  const names = Array.from({ length: 5_000 }, (_, at) => `f${at}`)
  for (let round = 0; round < 10; round++) for (const name of names) offer(name)
  expect(names.flatMap(kept)).toHaveLength(12_000)
  expect(samples.overflows).toBe(20_000)
  time.ms += 70_000
  expect(offer('new')).toBe(true)
  time.ms += 7_200_000
  expect(kept('new')).toEqual([])
})

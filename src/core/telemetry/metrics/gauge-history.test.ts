import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import { GaugeHistory, type GaugeLimits, type Gauges, HOUR_AND_DAY } from './gauge-history.ts'

async function recorded(minutes: number) {
  const env = createVirtualEnv({ seed: 1 })
  const history = new GaugeHistory(env.clock, { ...HOUR_AND_DAY, scopesMax: 1 })
  let n = 0
  env.timers.every(5_000, () => history.add([['a', { value: n++, never: null }]]))
  await env.advance(minutes * 60_000)
  return { env, history }
}

describe('the history of gauges', () => {
  it('keeps an hour in full and a day by the minute, and no more', async () => {
    const { env, history } = await recorded(26 * 60)
    expect(history.size).toBe(720 + 1440)
    const day = history.of('a')?.points('value', 24 * 3_600_000) ?? []
    // By the minute, but for the last hour.
    expect(day.length).toBeGreaterThan(1_370 + 720)
    expect(day.length).toBeLessThan(1_390 + 720)
    expect(env.clock.wall() - (day[0]?.[0] as number)).toBeGreaterThan(23.9 * 3600)
    for (let i = 1; i < day.length; i++)
      expect(day[i]?.[1]).toBeGreaterThan(day[i - 1]?.[1] as number)
    expect(history.of('a')?.points('value', 1 * 3_600_000)).toHaveLength(720)
  })

  it('has the mean of each minute by itself when that minute is more than an hour old', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const history = new GaugeHistory(env.clock, { ...HOUR_AND_DAY, scopesMax: 1 })
    for (let minute = 0; minute < 90; minute++) {
      for (let append = 0; append < 12; append++) {
        history.add([['a', { value: minute }]])
        await env.advance(5_000)
      }
    }
    const old = history
      .of('a')
      ?.points('value', 2 * 3_600_000)
      ?.slice(0, 20)
    expect(old?.map(([, value]) => value)).toEqual(
      Array.from({ length: 20 }, (_, minute) => minute),
    )
  })

  it('has no point where there was no value', async () => {
    const { history } = await recorded(5)
    expect(history.of('a')?.points('never', 1 * 3_600_000)).toEqual([])
  })

  it('knows no series of what was never there', async () => {
    const { history } = await recorded(1)
    expect(history.of('a')?.points('valeu', 1 * 3_600_000)).toBeUndefined()
  })

  it('is not confused by a step of the wall clock', async () => {
    const { env, history } = await recorded(10)
    env.shiftWall(86_400)
    expect(history.of('a')?.points('value', 1 * 3_600_000)).toHaveLength(120)
  })
})

describe('a history by the minute', () => {
  function recording(limits: GaugeLimits = { samples: 1_440, scopesMax: 256 }) {
    let now = 0
    const history = new GaugeHistory({ wall: () => now, monotonic: () => now * 1000 }, limits)
    const pass = (
      minutes: number,
      rows: (minute: number) => readonly (readonly [string, Gauges])[],
    ) => {
      for (let i = 0; i < minutes; i++) {
        now += 60
        history.add(rows(now / 60))
      }
    }
    return { history, pass }
  }

  it('gives a new scope the place of one that has ended, but not of one that is still sampled', () => {
    const { history, pass } = recording({ ...HOUR_AND_DAY, scopesMax: 2, prefersNew: true })
    const sampled =
      (...names: string[]) =>
      () =>
        names.map((name) => [name, { waiting: 1 }] as const)
    const known = () => ['a', 'b', 'c'].filter((name) => history.of(name) !== undefined)
    pass(1, sampled('a', 'b'))
    pass(5, sampled('c', 'a', 'b'))
    expect(known()).toEqual(['a', 'b'])
    pass(2, sampled('c', 'b'))
    expect(known()).toEqual(['b', 'c'])
  })

  it('keeps a day, and shows what was not known as nothing', () => {
    const { history, pass } = recording()
    pass(2_000, (minute) => [['oak', { calls: minute % 2 === 0 ? minute : null }]])
    const points = history.of('oak')?.points('calls') ?? []
    expect(points).toHaveLength(720)
    expect([points[0], points.at(-1)]).toEqual([
      [562 * 60, 562],
      [2_000 * 60, 2_000],
    ])
    expect(history.of('oak')?.points('unheard')).toBeUndefined()
    expect(history.of('elm')).toBeUndefined()
  })

  it('forgets what was there a day ago, and makes room for others', () => {
    const { history, pass } = recording()
    const many = (name: string) =>
      Array.from({ length: 300 }, (_, i) => [`${name}${i}`, { calls: 1 }] as const)
    pass(1, () => many('old'))
    expect([history.of('old255'), history.of('old256')]).toEqual([expect.anything(), undefined])
    pass(1_441, () => [])
    pass(1, () => many('new'))
    expect([history.of('old0'), history.of('new0')?.points('calls')]).toEqual([
      undefined,
      [[1_443 * 60, 1]],
    ])
  })
})

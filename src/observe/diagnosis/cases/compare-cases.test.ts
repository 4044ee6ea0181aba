import { describe, expect, it } from 'vitest'
import { sampleOf } from '../../../../test/support/sampled.ts'
import { createSeededRandom, type Random } from '../../../core/base/index.ts'
import { CaseSamples } from '../../../core/telemetry/index.ts'
import { attributesFrom } from '../../../core/wire/index.ts'
import { compareCases, withoutPayloads } from './compare-cases.ts'

const subject = { kind: 'call', name: 'quote' } as const
const SECONDS = 300

type Described = ReturnType<typeof describeCase>

function describeCase(random: Random, at: number) {
  return {
    country: `c${Math.floor(8 * random.next() ** 2)}`,
    user: `u${random.int(1_000)}`,
    isTrial: random.next() < 0.3,
    items: Math.floor(Math.exp(5 * random.next())),
    // It changes with time, as the release does, and has nothing to do with the outcome.
    campaign: at < SECONDS - 40 ? 'old' : 'new',
  }
}

/** Samples the calls of three nodes with very different loads, and a deploy near the end. */
function generate(seed: number, chanceOfBad: (one: Described) => number, symptom = 'failed') {
  const random = createSeededRandom(seed, () => 0)
  let nowMs = 0
  const clock = { monotonic: () => nowMs, wall: () => 1_000_000 + nowMs / 1000 }
  const nodes = ['a', 'b', 'c'].map((name) => new CaseSamples(clock, () => name))
  for (; nowMs < 1000 * SECONDS; nowMs += 100 * random.next()) {
    const cases = nodes[Math.floor(3 * random.next() ** 4)] as CaseSamples
    const one = describeCase(random, nowMs / 1000)
    const isBad = random.next() < chanceOfBad(one)
    const isFailed = isBad && symptom === 'failed'
    const ms = (10 + 60 * random.next()) * (isBad && !isFailed ? 30 : 1)
    if (!cases.draws('call', subject.name, ms, isFailed, nowMs)) continue
    const attributes = attributesFrom('application', Object.entries(one))
    const labels = { release: one.campaign }
    cases.keep({ id: '', ms, error: isFailed ? 'no' : '', labels, attributes })
  }
  const now = clock.wall()
  const question = { subject, now, since: now - SECONDS, until: now, slowFromMs: 140 }
  const samples = nodes.flatMap((cases) => cases.of(subject))
  const compare = (given = samples) => compareCases(given, { ...question, mayReadPayloads: true })
  return { samples, compare, differences: compare().differences }
}

const seeds = (length: number) => Array.from({ length }, (_, at) => at + 1)

describe.each(sampleOf(['failed', 'slow']))('a comparison of %s cases', (symptom) => {
  it('reports a difference in at most 1 % of the samples that have none', () => {
    const reported = seeds(200).filter((seed) => {
      const chance = [0.005, 0.03, 0.2, 0.7][seed % 4] as number
      return generate(seed, () => chance, symptom).differences.length > 0
    })
    expect(reported.length).toBeLessThanOrEqual(2)
  })

  it.each([
    { name: 'country', is: (one: Described) => one.country === 'c5', relation: 'is' },
    { name: 'items', is: (one: Described) => one.items >= 100, relation: 'at_least' },
  ])('finds a clear difference in $name in 90 % of the samples', ({ is, name, relation }) => {
    const found = seeds(40).filter((seed) => {
      const [first] = generate(seed, (one) => (is(one) ? 0.9 : 0.001), symptom).differences
      return first?.name === name && first.relation === relation && first.is_clear
    })
    expect(found.length).toBeGreaterThanOrEqual(36)
  })
})

it('finds a partial difference, and seldom calls it clear', () => {
  const firsts = seeds(40).map(
    (seed) => generate(seed, (one) => (one.isTrial ? 0.15 : 0.002)).differences[0],
  )
  expect(firsts.filter((one) => one?.name === 'isTrial').length).toBeGreaterThanOrEqual(30)
  expect(firsts.filter((one) => one?.is_clear).length).toBeLessThan(8)
})

it('does not take the attributes that another cluster has withheld for absent ones', () => {
  const { compare, samples } = generate(1, (one) => (one.isTrial ? 0.5 : 0))
  const withheld = withoutPayloads(samples.filter(({ isFailed }) => !isFailed))
  expect(JSON.stringify(withheld)).not.toContain('country')
  const failed = samples.filter(({ isFailed }) => isFailed)
  expect(compare([...failed, ...withheld]).differences).toEqual([])
})

it('weighs the good cases of each node by its load', () => {
  let nowMs = 0
  const clock = { monotonic: () => nowMs, wall: () => 1_000_000 + nowMs / 1000 }
  const nodes = ['busy', 'a', 'b', 'c'].map((name) => new CaseSamples(clock, () => name))
  // All nodes fail alike, but only the busy one has failed so far.
  for (let at = 0; at < 20_000; at++, nowMs++) {
    const cases = nodes[at % 200 < 4 ? at % 200 : 0] as CaseSamples
    const isFailed = at % 500 === 7
    if (cases.draws('call', subject.name, 1, isFailed, nowMs))
      cases.keep({ id: '', ms: 1, error: isFailed ? 'no' : '', labels: {}, attributes: [] })
  }
  const samples = nodes.flatMap((cases) => cases.of(subject))
  const now = clock.wall()
  const question = { subject, now, since: now - 20, until: now, slowFromMs: 100 }
  const found = compareCases(samples, { ...question, mayReadPayloads: true })
  expect(found).toMatchObject({ symptom: 'failed', differences: [] })
})

import { expect, it } from 'vitest'
import type { Finding } from '../../../core/telemetry/index.ts'
import type { WaitChain } from '../../../core/wire/index.ts'
import { rootCauses } from '../causes/root-causes.ts'
import { chainAfter, KnownChains } from './known-chains.ts'
import { withChain } from './with-chain.ts'

function chain(at: number, subject: string, waits: readonly (string | null)[]): WaitChain {
  return {
    ...{ at, subject, work: subject, summary: `It is held up by ${subject}.` },
    ...{ end: waits.at(-1) === null ? 'holder' : 'edge', remedy: `Look at ${subject}.` },
    ...{ is_cause: true, is_contended: true, is_partial: false },
    links: waits.map((waits_for) => ({ who: 'work', waits_for, ms: 20_000, summary: '' })),
  }
}

const whole = chain(100, 'the import', ['a pool', 'a lock', null])
const cutShort = (at: number) => ({ ...chain(at, 'db', ['a pool', 'db']), is_partial: true })
const stuck: Finding = {
  ...{ code: 'work_stuck', severity: 'warning', node: 'a', subject: 'orders', since: 60 },
  ...{ summary: 'Orders are stuck.', remedy: '', command: '', subjects: [], evidence: [] },
}

it.each([
  ['lacks an answer', cutShort(130), 130, true, 'the import'],
  ['still lacks it much later', cutShort(900), 900, true, 'the import'],
  ['lacks all answers', undefined, 900, true, 'the import'],
  ['finds only its beginning', chain(130, 'db', ['a pool', 'a lock']), 130, false, 'the import'],
  ['finds another holder', chain(130, 'a report', ['a pool', null]), 130, true, 'a report'],
  ['finds another wait', chain(130, 'smtp', ['a greeting']), 130, false, 'smtp'],
  ['keeps finding nothing', undefined, 900, false, undefined],
])('judges a known holder by a look that %s', (_, latest, at, isPartial, subject) => {
  expect(chainAfter(whole, latest, { at, isPartial })?.subject).toBe(subject)
})

it('keeps the cause that one node has found when another one reports less', () => {
  const chains = new KnownChains()
  const [found, less] = [withChain(stuck, whole), withChain(stuck, cutShort(130))]
  for (const findings of [[found], [less, found], [less], [stuck]])
    expect(rootCauses(chains.attach(findings, 140))[0]?.finding).toMatchObject({
      summary: 'Orders are stuck. It is held up by the import.',
      remedy: 'Look at the import.',
      waits: whole,
    })
})

it.each<readonly [string, Finding]>([
  ['a later fault', { ...stuck, since: 150 }],
  ['another run', { ...stuck, stuck: { kind: 'run', name: 'orders', id: '7' } }],
  ['a finding that names its own', withChain(stuck, chain(180, 'Orders', [null]))],
])('does not give an earlier cause to %s', (_, later) => {
  const chains = new KnownChains()
  chains.attach([withChain(stuck, whole)], 100)
  expect(chains.attach([later], 190)).toEqual([later])
})

/** The fabric names the causes of incidents on real processes, and is silent when it is healthy. */
import { describe, expect, it } from 'vitest'
import { isPostgresNeeded } from '../../../node/storage/postgres-server.ts'
import { APPLICATION_INCIDENTS } from './applications/set.ts'
import { CAUSE_INCIDENTS } from './causes/set.ts'
import type { Incident } from './harness/scenario.ts'
import { describeOutcome, runIncidents, type Verdict } from './harness/trial.ts'
import { runHealthy } from './healthy-run.ts'
import { KNOWN_INCIDENTS } from './known/set.ts'
import { MARKETPLACE_INCIDENTS } from './marketplace/set.ts'
import { POSTMORTEM_INCIDENTS } from './postmortems/set.ts'
import { PUBLIC_INCIDENTS } from './public/set.ts'
import { SHOP_INCIDENTS } from './shop/set.ts'
import { UNSEEN_INCIDENTS } from './unseen/set.ts'

/** Runs a set, and returns a function that describes the incidents with the given verdicts. */
async function run(set: readonly Incident[]): Promise<(...verdicts: Verdict[]) => string[]> {
  const outcomes = await runIncidents(
    set.filter(({ storage = 'sqlite' }) => storage === 'sqlite' || isPostgresNeeded),
    { onOutcome: (outcome) => console.log(describeOutcome(outcome)) },
  )
  expect(outcomes.filter(({ isShown }) => isShown === false).length).toBeLessThanOrEqual(2)
  return (...verdicts) =>
    outcomes.filter(({ verdict }) => verdicts.includes(verdict)).map(describeOutcome)
}

describe('incidents on real processes', { timeout: 2_700_000 }, () => {
  it('names the cause of all known incidents but one, and never a false cause', async () => {
    const withVerdict = await run(KNOWN_INCIDENTS)
    expect(withVerdict('false', 'not provoked')).toEqual([])
    const missed = withVerdict('symptom only', 'silent')
    expect(missed.length, missed.join('\n')).toBeLessThanOrEqual(1)
  })

  it('names no false cause for incidents from public reports', async () => {
    const withVerdict = await run([...PUBLIC_INCIDENTS, ...POSTMORTEM_INCIDENTS])
    expect(withVerdict('false', 'not provoked')).toEqual([])
  })

  it('gives the whole answer for all but two incidents whose cause lies deeper', async () => {
    const withVerdict = await run(CAUSE_INCIDENTS)
    expect(withVerdict('false', 'not provoked')).toEqual([])
    const missed = withVerdict('symptom only', 'silent')
    expect(missed.length, missed.join('\n')).toBeLessThanOrEqual(2)
  })

  it('gives the whole answer for all but one incident of an application with plain drivers', async () => {
    const withVerdict = await run(APPLICATION_INCIDENTS)
    expect(withVerdict('false', 'not provoked')).toEqual([])
    const missed = withVerdict('symptom only', 'silent')
    expect(missed.length, missed.join('\n')).toBeLessThanOrEqual(1)
  })

  it('names no false cause for incidents that were written without the detectors in mind', async () => {
    const withVerdict = await run(UNSEEN_INCIDENTS)
    expect(withVerdict('false', 'not provoked')).toEqual([])
  })

  it.each([
    ['shop', SHOP_INCIDENTS],
    ['marketplace', MARKETPLACE_INCIDENTS],
  ])('gives the whole answer for all but one incident of the %s', async (_, set) => {
    const withVerdict = await run(set)
    expect(withVerdict('false', 'not provoked')).toEqual([])
    const missed = withVerdict('symptom only', 'silent')
    expect(missed.length, missed.join('\n')).toBeLessThanOrEqual(1)
  })

  it('lists no problem in 30 healthy minutes with rolling deploys', async () => {
    const { deploys, problems, unansweredPolls, work } = await runHealthy(30)
    expect(problems).toEqual([])
    expect({ deploys, unansweredPolls }).toEqual({ deploys: 3, unansweredPolls: 0 })
    const succeeded = work.filter(({ count, failures }) => count > failures)
    expect(succeeded.map(({ series }) => series)).toEqual(
      expect.arrayContaining(['checkouts', 'orders received', 'product pages', 'locks', 'streams']),
    )
  })
})

/**
 * Runs incidents on real processes, and judges the problem that the fabric lists first.
 *
 *     node test/observe/diagnosis/incidents/run.ts [SET|NAME…] [--parallel N] [--warm-up S]
 *     node test/observe/diagnosis/incidents/run.ts healthy [--minutes 30]
 *
 * The sets are `known`, which is the default, `public`, `causes`, `applications`, `postmortems` and
 * `unseen`.
 *
 * The exit code is 0 if every verdict is "right", or if the healthy run had no problem.
 * CONTRIBUTING.md explains the verdicts.
 */
import { parseArgs } from 'node:util'
import { APPLICATION_INCIDENTS } from './applications/set.ts'
import { CAUSE_INCIDENTS } from './causes/set.ts'
import type { Incident } from './harness/scenario.ts'
import { describeOutcome, runIncidents } from './harness/trial.ts'
import { runHealthy } from './healthy-run.ts'
import { KNOWN_INCIDENTS } from './known/set.ts'
import { POSTMORTEM_INCIDENTS } from './postmortems/set.ts'
import { PUBLIC_INCIDENTS } from './public/set.ts'
import { UNSEEN_INCIDENTS } from './unseen/set.ts'

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    parallel: { type: 'string' },
    'warm-up': { type: 'string' },
    minutes: { type: 'string' },
  },
})

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

function countOf(option: keyof typeof values): number | undefined {
  const text = values[option]
  if (text === undefined) return undefined
  if (!/^[1-9]\d*$/.test(text)) refuse(`--${option} must be a whole number above 0, not ${text}`)
  return Number(text)
}

function incidentsNamed(word: string): readonly Incident[] {
  if (word === 'known') return KNOWN_INCIDENTS
  if (word === 'public') return PUBLIC_INCIDENTS
  if (word === 'causes') return CAUSE_INCIDENTS
  if (word === 'applications') return APPLICATION_INCIDENTS
  if (word === 'postmortems') return POSTMORTEM_INCIDENTS
  if (word === 'unseen') return UNSEEN_INCIDENTS
  const incident = [
    ...KNOWN_INCIDENTS,
    ...CAUSE_INCIDENTS,
    ...PUBLIC_INCIDENTS,
    ...POSTMORTEM_INCIDENTS,
    ...APPLICATION_INCIDENTS,
    ...UNSEEN_INCIDENTS,
  ].find(({ name }) => name === word)
  if (incident !== undefined) return [incident]
  const names = KNOWN_INCIDENTS.map(({ name }) => name).join(', ')
  return refuse(
    `There is no incident ${word}. Use healthy alone, or known, public, causes, applications, postmortems, unseen, ${names}`,
  )
}

async function reportHealthy(): Promise<boolean> {
  const outcome = await runHealthy(countOf('minutes') ?? 30, console.log)
  const { deploys, problems, unansweredPolls, work } = outcome
  for (const { count, failures, firstError, series } of work)
    console.log(
      `${series}: ${count}${failures === 0 ? '' : `, ${failures} failed (${firstError})`}`,
    )
  console.log(
    `problems: ${problems.length}, deploys: ${deploys}, unanswered polls: ${unansweredPolls}`,
  )
  return problems.length === 0 && unansweredPolls === 0
}

async function reportIncidents(words: readonly string[]): Promise<boolean> {
  const outcomes = await runIncidents([...new Set(words.flatMap(incidentsNamed))], {
    parallel: countOf('parallel'),
    warmUpSeconds: countOf('warm-up'),
    onOutcome: (outcome) => console.log(describeOutcome(outcome)),
  })
  const byVerdict = Map.groupBy(outcomes, ({ verdict }) => verdict)
  console.log([...byVerdict].map(([verdict, some]) => `${some.length} ${verdict}`).join(', '))
  const followed = outcomes.filter(({ isShown }) => isShown !== undefined)
  if (followed.length > 0)
    console.log(
      `${followed.filter(({ isShown }) => isShown).length} of ${followed.length} commands show the evidence`,
    )
  return outcomes.every(({ isShown, verdict }) => verdict === 'right' && isShown !== false)
}

// A regular exit removes the temporary folders. The children end when their channel closes.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const words = positionals.length === 0 ? ['known'] : positionals
const hasPassed = await (words.join() === 'healthy' ? reportHealthy() : reportIncidents(words))
process.exitCode = hasPassed ? 0 : 1

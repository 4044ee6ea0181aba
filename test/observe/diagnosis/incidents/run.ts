/**
 * Runs incidents on real processes, and judges the problem that the fabric lists first.
 *
 *     node test/observe/diagnosis/incidents/run.ts [SET|NAME…] [--parallel N] [--warm-up S]
 *       [--watch S] [--save FOLDER]
 *     node test/observe/diagnosis/incidents/run.ts NAME --hold S [--warm-up S] [--watch S]
 *     node test/observe/diagnosis/incidents/run.ts healthy [--minutes 30]
 *
 * The sets are `known`, which is the default, `public`, `causes`, `applications`, `postmortems`,
 * `unseen`, `shop`, `marketplace`, `tickets`, `subscriptions`, `federation` and `evidence`.
 *
 * The exit code is 0 if every verdict is "right", or if the healthy run had no problem.
 * The README in this folder explains the verdicts.
 */
import { parseArgs } from 'node:util'
import { APPLICATION_INCIDENTS } from './applications/set.ts'
import { CAUSE_INCIDENTS } from './causes/set.ts'
import { EVIDENCE_INCIDENTS } from './evidence/set.ts'
import { FEDERATION_INCIDENTS } from './federation/set.ts'
import { holdIncident } from './harness/hold.ts'
import { areRight } from './harness/judge.ts'
import type { Incident } from './harness/scenario.ts'
import { describeOutcome, runIncidents } from './harness/trial.ts'
import { runHealthy } from './healthy-run.ts'
import { KNOWN_INCIDENTS } from './known/set.ts'
import { MARKETPLACE_INCIDENTS } from './marketplace/set.ts'
import { POSTMORTEM_INCIDENTS } from './postmortems/set.ts'
import { PUBLIC_INCIDENTS } from './public/set.ts'
import { SHOP_INCIDENTS } from './shop/set.ts'
import { SUBSCRIPTION_INCIDENTS } from './subscriptions/set.ts'
import { TICKET_INCIDENTS } from './tickets/set.ts'
import { UNSEEN_INCIDENTS } from './unseen/set.ts'

const SETS = new Map([
  ['known', KNOWN_INCIDENTS],
  ['causes', CAUSE_INCIDENTS],
  ['public', PUBLIC_INCIDENTS],
  ['postmortems', POSTMORTEM_INCIDENTS],
  ['applications', APPLICATION_INCIDENTS],
  ['unseen', UNSEEN_INCIDENTS],
  ['shop', SHOP_INCIDENTS],
  ['marketplace', MARKETPLACE_INCIDENTS],
  ['tickets', TICKET_INCIDENTS],
  ['subscriptions', SUBSCRIPTION_INCIDENTS],
  ['federation', FEDERATION_INCIDENTS],
  ['evidence', EVIDENCE_INCIDENTS],
])

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    parallel: { type: 'string' },
    'warm-up': { type: 'string' },
    watch: { type: 'string' },
    save: { type: 'string' },
    hold: { type: 'string' },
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
  const set = SETS.get(word)
  if (set !== undefined) return set
  const incident = [...SETS.values()].flat().find(({ name }) => name === word)
  if (incident !== undefined) return [incident]
  const names = [...SETS.keys(), ...KNOWN_INCIDENTS.map(({ name }) => name)].join(', ')
  return refuse(`There is no incident ${word}. Use healthy alone, or ${names}`)
}

function tally(verdicts: readonly string[]): string {
  const groups = Map.groupBy(verdicts, (verdict) => verdict)
  return [...groups].map(([verdict, some]) => `${some.length} ${verdict}`).join(', ')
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
    watchSeconds: countOf('watch'),
    saveTo: values.save,
    onOutcome: (outcome) => console.log(describeOutcome(outcome)),
  })
  console.log(tally(outcomes.map(({ verdict }) => verdict)))
  const severities = outcomes.flatMap(({ grades }) => grades?.severity ?? [])
  if (severities.length > 0) console.log(`severity: ${tally(severities)}`)
  const steps = outcomes.flatMap(({ grades }) => grades?.advice ?? [])
  if (steps.length > 0) console.log(`next step: ${tally(steps)}`)
  const followed = outcomes.filter(({ isShown }) => isShown !== undefined)
  if (followed.length > 0)
    console.log(
      `${followed.filter(({ isShown }) => isShown).length} of ${followed.length} commands show the evidence`,
    )
  return outcomes.every(
    ({ grades, isShown, verdict }) => verdict === 'right' && areRight(grades) && isShown !== false,
  )
}

async function hold(words: readonly string[], holdSeconds: number): Promise<boolean> {
  const [incident, ...others] = words.flatMap(incidentsNamed)
  if (incident === undefined || others.length > 0) refuse('--hold needs the name of one incident')
  await holdIncident(incident, {
    holdSeconds,
    warmUpSeconds: countOf('warm-up'),
    watchSeconds: countOf('watch'),
    print: console.log,
  })
  return true
}

function report(words: readonly string[]): Promise<boolean> {
  const holdSeconds = countOf('hold')
  if (holdSeconds !== undefined) return hold(words, holdSeconds)
  return words.join() === 'healthy' ? reportHealthy() : reportIncidents(words)
}

// A regular exit removes the temporary folders. The children end when their channel closes.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const hasPassed = await report(positionals.length === 0 ? ['known'] : positionals)
process.exitCode = hasPassed ? 0 : 1

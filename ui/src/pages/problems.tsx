/**
 * The problems page shows what is wrong now, which nodes observed it, what happened first, and
 * which problems were resolved recently.
 */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { faults, health, now, openFaults, problems, who } from '../data/fabric.ts'
import { Lanes } from '../parts/lanes.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { Silences } from '../parts/silences.tsx'
import { clock, counted, whole } from '../words.ts'

const KEPT_SECONDS = 30 * 86_400
const STATES = { now: 'Now', acknowledged: 'Acknowledged', over: 'Over' } as const
const NONE: Readonly<Record<string, string>> = {
  now: 'Nothing else is wrong.',
  over: 'This node knows of no problems in the last 30 days.',
  acknowledged: 'Nothing is acknowledged.',
}

export function Problems() {
  const query = { state: 'over', last: KEPT_SECONDS, limit: 1000 }
  const past = useAnswer('/problems', { query }, 10_000).value
  const state = parameter('state') ?? 'now'
  // Show a loading message, because an empty list would suggest that everything is fine.
  if (health.value === undefined)
    return (
      <>
        <h1>Problems</h1>
        <p class="lead">Asking the node…</p>
      </>
    )
  const over = past.answer?.problems
  const acknowledged = problems.value.filter((one) => one.acknowledged !== null)
  const lists: Readonly<Record<string, readonly Problem[] | undefined>> = {
    now: problems.value.filter((one) => one.acknowledged === null),
    acknowledged,
    over,
  }
  const shown = lists[state]
  return (
    <>
      <h1>Problems</h1>
      <p class="lead">
        {verdictOf(openFaults.value, acknowledged.length)}
        {state === 'over' && ' The problems below are over.'}
      </p>
      <div class="filters">
        {Object.entries(STATES).map(([name, title]) => (
          <a
            key={name}
            href={link(null, { state: name === 'now' ? null : name })}
            aria-current={state === name ? 'true' : undefined}
          >
            {title} <span class="faint">{whole(lists[name]?.filter(isFault).length)}</span>
          </a>
        ))}
        {who.value?.role === 'reader' && (
          <span class="end faint">
            Read-only: with an operator’s token you can acknowledge here
          </span>
        )}
      </div>
      {shown === undefined && (
        <p class="nothing">
          {Object.hasOwn(lists, state) ? 'Asking the node…' : 'There is no such list.'}
        </p>
      )}
      {shown?.length === 0 && (
        <p class="nothing">
          {state !== 'now' || acknowledged.length > 0
            ? NONE[state]
            : health.value.nodes_pending === 0 && 'Nothing is wrong.'}
        </p>
      )}
      {shown !== undefined && shown.length > 0 && (
        <ProblemList key={state} problems={shown} detail="full" isOpen={state === 'now'} />
      )}
      <Silences />
      <Lanes problems={[...faults.value, ...(over ?? [])]} />
    </>
  )
}

/** Informational entries are not counted as problems. */
function isFault({ severity }: Problem): boolean {
  return severity !== 'info'
}

function verdictOf(open: readonly Problem[], acknowledged: number): string {
  const pending = health.value?.nodes_pending ?? 0
  if (open.length === 0 && pending > 0)
    return `None is known yet. Asking ${counted(pending, 'node')}…`
  if (open.length === 0)
    return acknowledged === 0 && faults.value.length === 0
      ? 'None now.'
      : 'No problem needs attention now.'
  const first = Math.min(...open.map(({ since }) => since))
  return `${counted(open.length, 'problem')} now, the first since ${clock(first, now.value)}. What another problem causes stands under that one.`
}

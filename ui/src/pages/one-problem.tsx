/** One problem, also one that is over, with its investigation and the charts of its time. */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { Refusal } from '../data/api.ts'
import { mayReadChanges, nameOf, problems } from '../data/fabric.ts'
import { useChanges, WORK_EVERY_MS } from '../data/work-changes.ts'
import { Asked } from '../parts/asked.tsx'
import { INVESTIGATION_EVERY_MS, InvestigationParts } from '../parts/investigation.tsx'
import { Listing } from '../parts/listing.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { ProblemPath } from '../parts/problem-path.tsx'
import { KeptProfile } from '../parts/profile.tsx'
import { Waits } from '../parts/wait-chain.tsx'
import { isWorkKind, WorkCharts } from '../parts/work-charts.tsx'
import { shownService, WorkName, workPage } from '../parts/work-table.tsx'
import { isRangeChosen, wholeRangeQuery } from '../range.ts'
import { visible } from '../words.ts'
import { Missing } from './missing.tsx'

/** The charts show this much time before and after the problem. */
const MARGIN_SECONDS = 900
/** What moved is looked for in this much time from the beginning of the problem. */
const ONSET_SECONDS = 300

export function OneProblem({ id }: { readonly id: string }) {
  const { answer, problem: failure } = useAnswer('/problems/{id}', { parts: { id } }).value
  const problem = problems.value.find((one) => one.id === id) ?? answer?.problem
  if (problem === undefined) {
    return failure instanceof Refusal ? (
      <Missing what="problem" name={id} known={[{ name: 'Problems', href: '/problems' }]} />
    ) : (
      <p class="lead">Asking the node…</p>
    )
  }
  return (
    <>
      <h1>{problem.until === null ? 'Problem' : 'Problem that is over'}</h1>
      <ProblemList problems={[problem]} detail="full" isOpen={!(problem.work ?? problem.waits)} />
      <ProblemPath problem={problem} />
      {problem.investigate_command !== undefined && <Investigated problem={problem} />}
      {problem.profile && mayReadChanges() && <KeptProfile id={problem.profile} />}
      <ProblemCharts problem={problem} />
      <Moves problem={problem} />
      <section>
        <a href={link('/problems')}>All problems</a>
      </section>
    </>
  )
}

function Investigated({ problem: { id, waits } }: { readonly problem: Problem }) {
  const state = useAnswer(
    '/investigation',
    { query: { problem: id } },
    INVESTIGATION_EVERY_MS,
  ).value
  return (
    <Asked state={state}>
      {(found) => (
        <>
          {waits === undefined && found.waits && <Waits chain={found.waits} />}
          <InvestigationParts found={found} />
        </>
      )}
    </Asked>
  )
}

function ProblemCharts({ problem }: { readonly problem: Problem }) {
  const { since, until, work } = problem
  const ownTime = {
    from: Math.floor(since - MARGIN_SECONDS),
    to: until === null ? undefined : Math.ceil(until + MARGIN_SECONDS),
  }
  const scope = scopeOf(problem)
  const isDeployed = useChanges(ownTime, scope).some(({ kind }) => kind === 'version')
  return (
    <WorkCharts
      scope={scope}
      marked={[problem]}
      range={isRangeChosen() ? wholeRangeQuery() : ownTime}
      split={
        work?.by ??
        (isDeployed && scope.kind === 'call' && scope.name !== undefined ? 'version' : undefined)
      }
      first={work && (work.operation ?? '')}
    >
      {work && (
        <h2>
          <WorkName {...work} />
        </h2>
      )}
    </WorkCharts>
  )
}

/** Returns the work that the problem names, or else the calls of its node or of the fabric. */
function scopeOf({ subjects, work }: Problem): Parameters<typeof WorkCharts>[0]['scope'] {
  if (work !== undefined && isWorkKind(work.kind))
    return { kind: work.kind, name: work.name, service: shownService(work) }
  for (const { id, kind } of subjects) {
    if (kind === 'function') return { kind: 'call', name: id }
    if (kind === 'queue') return { kind: 'message', name: id.slice(id.indexOf('/') + 1) }
    if (kind === 'topic') return { kind: 'publication', name: id }
  }
  const node = subjects.find(({ kind }) => kind === 'node')
  return { kind: 'call', node: node && nameOf(node.id) }
}

function Moves({ problem: { since, until } }: { readonly problem: Problem }) {
  const around = Math.ceil(Math.min(ONSET_SECONDS, (until ?? Number.POSITIVE_INFINITY) - since) / 2)
  const query = { at: Math.floor(since + around), around, all: 'true', routes: 'true' }
  const { answer } = useAnswer('/work/moment', { query }, 3 * WORK_EVERY_MS).value
  if (answer === undefined) return null
  return (
    <Listing
      title="What else moved when it began"
      none="Nothing differed clearly from the time before."
      heads={[['Compared with the hour before']]}
    >
      {answer.moves.map(({ kind, name, service, summary }) => (
        <tr key={summary}>
          <td class="wrap">
            <a href={workPage(kind, name, service)}>{visible(summary)}</a>
          </td>
        </tr>
      ))}
    </Listing>
  )
}

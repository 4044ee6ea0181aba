/** Links a problem to its bad and good trace, or else to a search for the traces of its work. */
import type { Problem } from '../../../src/core/wire/monitoring/management.ts'
import { link } from '../address.ts'
import { tracePairPage } from './links.tsx'

const TRACED_KINDS: readonly string[] = ['route', 'call', 'message', 'run', 'step']
/** Work goes wrong for a while before it counts as a problem. */
const LEAD_SECONDS = 300

export function ProblemTraces({ problem }: { readonly problem: Problem }) {
  const { since, traces, until } = problem
  const name = tracedNameOf(problem)
  const search = {
    since: String(Math.floor(since - LEAD_SECONDS)),
    until: until === null ? null : String(Math.ceil(until)),
    outcome: 'failed, refused, abandoned, slow',
  }
  const href = traces?.bad
    ? tracePairPage(traces.bad, traces.good)
    : name && link('/traces', { name, ...search, range: null })
  if (!href) return null
  const pair = traces?.good ? 'A bad and a good trace' : 'A bad trace'
  return (
    <>
      {' '}
      <a class="apart" href={href}>
        {traces?.bad ? pair : 'Its traces'}
      </a>
    </>
  )
}

function tracedNameOf({ subjects, work }: Problem): string | undefined {
  if (work !== undefined && TRACED_KINDS.includes(work.kind)) return work.name
  const found = subjects.find(({ kind }) => kind === 'function' || kind === 'queue')
  return found?.kind === 'queue' ? found.id.slice(found.id.indexOf('/') + 1) : found?.id
}

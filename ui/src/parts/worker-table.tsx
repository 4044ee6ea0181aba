/** Lists the serverless workers, each with its scheduler and its latest calls of `work`. */
import type {
  WorkerCallRow,
  WorkerRow,
} from '../../../src/core/wire/monitoring/management-workers.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { clock, counted, duration, elapsed, named } from '../words.ts'
import { Glyph, type Mark } from './glyph.tsx'
import { Listing } from './listing.tsx'
import { isNarrow } from './width.ts'

const EVERY_MS = 5_000
const NARROW_CALLS = 4
const CALLS = 10

const MARKS: Readonly<Record<WorkerCallRow['state'], Mark>> = {
  running: 'info',
  returned: 'ok',
  failed: 'warning',
  killed: 'critical',
}

export function WorkerTable() {
  const workers = useAnswer('/workers', {}, EVERY_MS).value.answer?.workers ?? []
  if (workers.length === 0) return null
  return (
    <Listing
      title="Serverless workers"
      none=""
      heads={[['Worker'], ['Scheduler'], ['Last call'], ['Latest calls', '', 'The newest is last']]}
    >
      {workers.map((worker, at) => (
        <Worker key={at} worker={worker} />
      ))}
    </Listing>
  )
}

function Worker({ worker }: { readonly worker: WorkerRow }) {
  const { calls, name, queues, release } = worker
  const [last] = calls
  const isStopped = worker.fault_codes?.includes('scheduler_stopped')
  const shown = calls.slice(0, isNarrow.value ? NARROW_CALLS : CALLS).reverse()
  return (
    <tr>
      <td class="wrap">
        <bdi>{named(name)}</bdi>{' '}
        <span class="faint" title={queues.map(named).join(', ')}>
          {release !== null && `${named(release)}, `}
          {counted(queues.length, 'queue')}
        </span>
      </td>
      <td class={isStopped ? 'wrap crit' : 'wrap'}>{schedulerText(worker)}</td>
      <td class={last?.state === 'killed' ? 'wrap crit' : 'wrap'}>{last && callText(last)}</td>
      <td>
        {shown.map((call) => (
          <span key={call.started_at} title={callText(call)}>
            <Glyph mark={MARKS[call.state]} word={call.state} />
          </span>
        ))}
      </td>
    </tr>
  )
}

function schedulerText({ period_seconds: period, scheduled_at: at }: WorkerRow): string {
  if (at === null) return 'No call says that it is scheduled'
  const last = `${duration(Math.max(0, now.value - at))} ago`
  return period === null ? `Called ${last}` : `Every ${duration(period)}, last ${last}`
}

function callText({ doing, seconds, started_at, state, tasks }: WorkerCallRow): string {
  const start = clock(started_at, now.value, true)
  const where = doing === undefined ? '' : `, in ${named(doing)}`
  if (state === 'running') return `${start}: running${where}`
  const work = state === 'returned' && tasks === 0 ? ', with nothing to do' : ''
  return `${start}: ${state} after ${elapsed(seconds)}${where}${work}`
}

/** The calls page shows why calls were refused, failed or were slow. */
import type { CallRow } from '../../../src/core/wire/monitoring/management-history.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { type Alike, alike, gist } from '../parts/alike.ts'
import { Asked } from '../parts/asked.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { Name, plainly, Sentence } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { TraceTabs } from '../parts/trace-tabs.tsx'
import { amount, capitalized, clock, counted, named, whole } from '../words.ts'

const OUTCOMES = ['refused', 'failed', 'slow'] as const

export function Calls() {
  const outcome = parameter('outcome')
  const isEach = parameter('as') === 'each'
  const state = useAnswer('/calls', { query: { outcome, limit: 500 } })
  return (
    <>
      <h1>Calls</h1>
      <TraceTabs current="calls" />
      <p class="lead">Calls that were refused, failed or were slow, with their callers.</p>
      <div class="filters">
        {[undefined, ...OUTCOMES].map((one) => (
          <a
            key={one ?? 'all'}
            href={link(null, { outcome: one ?? null })}
            aria-current={outcome === one ? 'true' : undefined}
          >
            {capitalized(one ?? 'all')}
          </a>
        ))}
        <Filter
          label="Filter by function, caller or reason"
          placeholder="Function, caller, reason"
        />
        <a class="end" href={link(null, { as: isEach ? null : 'each' })}>
          {isEach ? 'Group identical calls' : 'Each call'}
        </a>
      </div>
      <Asked state={state.value}>
        {({ calls, known_since: since }) => {
          const shown = calls.filter((call) =>
            isFound(call.function, call.caller, call.reason, call.id),
          )
          if (calls.length === 0)
            return (
              <p class="nothing">{`None since ${clock(since, now.value)}, as far as the node asked knows.`}</p>
            )
          if (shown.length === 0) return <NothingFound path="/calls" what="call" />
          return <CallTable rows={isEach ? alike(shown, idOf) : alike(shown, groupKeyOf)} />
        }}
      </Asked>
    </>
  )
}

/** Returns a row's key. A call that involves several functions has one row per function. */
function idOf({ function: name, id }: CallRow): string {
  return `${name}\n${id}`
}

function groupKeyOf({ function: name, outcome, reason }: CallRow): string {
  return [name, outcome, gist(reason)].join('\n')
}

function CallTable({ rows }: { readonly rows: readonly Alike<CallRow>[] }) {
  return (
    <table>
      <Heads>
        {[
          ['Latest', 'w-number'],
          ['Function', 'w-name'],
          ['Outcome', 'w-number p2'],
          ['Calls', 'num w-count'],
          ['Took ms', 'num w-number p3'],
          ['Why', 'why p2'],
          ['Ran on', 'w-short p3'],
          ['From', 'w-address p2'],
        ]}
      </Heads>
      <tbody>
        {rows.map(({ all, latest: call }) => {
          const callers = new Set(all.map(({ caller }) => caller))
          return (
            <tr key={idOf(call)} class="go">
              <td>
                <Name kind="call" id={call.id}>
                  {clock(call.at, now.value, true)}
                </Name>
              </td>
              <td>
                <Name kind="function" id={call.function} />
                <div class="below">{`${capitalized(call.outcome)}: ${plainly(call.reason)}`}</div>
              </td>
              <td class={`p2 ${call.outcome === 'slow' ? 'quiet' : 'warn'}`}>{call.outcome}</td>
              <td class="num">{whole(all.length)}</td>
              <td class="num p3">{amount(call.duration_ms)}</td>
              <td class="why wrap p2">
                <Sentence text={call.reason} />
              </td>
              <td class="p3">
                <RanOn all={all} latest={call} />
              </td>
              <td class="p2">
                {callers.size > 1 ? (
                  counted(callers.size, 'caller')
                ) : (
                  <bdi>{named(call.caller)}</bdi>
                )}
              </td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

function RanOn({ all, latest: { node_id: id } }: Alike<CallRow>) {
  const nodes = new Set(all.map((call) => call.node_id))
  if (nodes.size > 1) return counted(nodes.size, 'node')
  return id === null ? <span class="faint">nowhere</span> : <Name kind="node" id={id} />
}

/** Searches the kept traces of all nodes, or watches their work as it ends, with one filter. */
import { missingSentences } from '../../../src/core/wire/monitoring/trace-wording.ts'
import { parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { useFeed } from '../data/feed.ts'
import { tappedWork } from '../data/tapped-work.ts'
import { timeText } from '../data/time-text.ts'
import { Asked } from '../parts/asked.tsx'
import { Followed, Lacks } from '../parts/followed.tsx'
import { parameterList, QueryChoice, QueryField } from '../parts/query-fields.tsx'
import { TraceTabs } from '../parts/trace-tabs.tsx'
import { TracedWorkTable } from '../parts/traced-work.tsx'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { whole } from '../words.ts'

const ROWS = 100
const EVERY_MS = 10_000
const OUTCOMES = {
  '': 'any',
  'failed, refused, abandoned, slow': 'any but ok',
  failed: 'failed',
  refused: 'refused',
  abandoned: 'abandoned',
  slow: 'slow',
  ok: 'ok',
}

export function Traces() {
  const isLive = parameter('live') !== undefined
  return (
    <>
      <h1>Traces</h1>
      <TraceTabs current={isLive ? 'live' : 'search'} />
      <p class="lead">
        {isLive
          ? 'The work of all nodes as it ends, newest first.'
          : `${rangeTitle()}, newest first. Nodes keep only a sample of the work that is fast and succeeds.`}
      </p>
      <div class="ask query">
        <QueryField name="name" label="Name" hint="checkout, GET /orders*" isWide />
        <QueryChoice name="outcome" label="Outcome" titles={OUTCOMES} />
        <QueryField name="error" label="Error contains" />
        <QueryField name="slower" label="Slower than ms" />
        <QueryField name="node" label="Node" />
        <QueryField name="cluster" label="Cluster" />
        <QueryField name="release" label="Release" />
        <QueryField name="attribute" label="Attribute" hint="country=DE" />
      </div>
      {isLive ? <Watched /> : <Found />}
    </>
  )
}

function filterQuery() {
  const lists = ['name', 'outcome', 'node', 'cluster', 'release', 'attribute']
  return {
    ...Object.fromEntries(lists.map((name) => [name, parameterList(name)])),
    error: parameter('error'),
    slower_than_ms: parameter('slower'),
  }
}

function Found() {
  const query = { ...filterQuery(), ...wholeRangeQuery(), limit: ROWS }
  return (
    <Asked state={useAnswer('/traces', { query }, EVERY_MS).value}>
      {({ missing, omitted, traces }) => (
        <>
          <Lacks sentences={missingSentences(missing, timeText)} />
          {traces.length === 0 ? (
            <p class="nothing">No kept trace matches.</p>
          ) : (
            <TracedWorkTable rows={traces} />
          )}
          {omitted > 0 && (
            <p class="nothing">{`${whole(omitted)} more match. Narrow the filter or the time.`}</p>
          )}
        </>
      )}
    </Asked>
  )
}

function Watched() {
  const query = filterQuery()
  return (
    <Followed feed={useFeed(JSON.stringify(query), () => tappedWork(query))}>
      {(rows) =>
        rows.length === 0 ? (
          <p class="nothing">No such work has ended yet.</p>
        ) : (
          <TracedWorkTable rows={rows} />
        )
      }
    </Followed>
  )
}

/** Shows all that the nodes have kept of one trace, beside a good trace of the same work. */
import { useRef } from 'preact/hooks'
import type { ManagementAnswer } from '../../../src/core/wire/monitoring/management-answers.ts'
import { type TraceRow, traceRows } from '../../../src/core/wire/monitoring/trace-rows.ts'
import {
  missingSentences,
  traceDetails,
  traceHeadline,
} from '../../../src/core/wire/monitoring/trace-wording.ts'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { timeText } from '../data/time-text.ts'
import { asSentence } from '../parts/actions.tsx'
import { Asked } from '../parts/asked.tsx'
import { Copy } from '../parts/command.tsx'
import { Lacks } from '../parts/followed.tsx'
import { Name } from '../parts/links.tsx'
import { LogLines } from '../parts/log-lines.tsx'
import { TracedWorkTable } from '../parts/traced-work.tsx'
import { lengthMsOf, RowName, Waterfall } from '../parts/waterfall.tsx'
import { capitalized, named, visible } from '../words.ts'

type Trace = ManagementAnswer<'/timelines/{id}'>

/** Each request asks all nodes several times, and only a trace with open jobs still grows. */
const EVERY_MS = 15_000
const WHOLE = { whole: 'true' }

export function OneCall({ id }: { readonly id: string }) {
  const state = useAnswer('/timelines/{id}', { parts: { id }, query: WHOLE }, EVERY_MS).value
  return (
    <Asked state={state} missing={<UnknownTrace id={id} why={state.problem?.message ?? ''} />}>
      {(trace) => <WholeTrace trace={trace} />}
    </Asked>
  )
}

function UnknownTrace({ id, why }: { readonly id: string; readonly why: string }) {
  return (
    <>
      <h1>
        {'No trace '}
        <bdi>{named(id)}</bdi>
      </h1>
      <p class="lead">{capitalized(asSentence(why))}</p>
      <p class="nothing">
        <a href={link('/logs', { id })}>Log lines with this id</a>{' '}
        <a class="apart" href={link('/traces')}>
          Search the traces
        </a>
      </p>
    </>
  )
}

function WholeTrace({ trace }: { readonly trace: Trace }) {
  const { call, id, lines, missing, others, spans, trace_id: traceId, work } = trace
  const rows = traceRows(spans)
  // Later answers may name another good trace, which must not replace the one that is being read.
  const firstGood = useRef<string | undefined>(undefined)
  firstGood.current ??= trace.good?.trace_id
  const goodIds = [parameter('good'), firstGood.current].filter((one) => one !== undefined)
  return (
    <>
      <h1>
        <bdi>{named(work?.name ?? call?.function ?? spans[0]?.name ?? id)}</bdi>
      </h1>
      <p class="lead">{headlineOf(trace)}</p>
      {work?.error && <p class="crit gaps">{visible(work.error)}</p>}
      <div class="command trace-id">
        {traceId === null ? 'Request' : 'Trace'}
        <code>{visible(traceId ?? id)}</code>
        <Copy>{traceId ?? id}</Copy>
      </div>
      <Lacks sentences={missingSentences(missing, timeText)} />
      <Waterfalls rows={rows} goodIds={goodIds} />
      <Details rows={rows} />
      {lines !== undefined && (
        <section aria-label="Log">
          <div class="head">
            <h2>Log</h2>
            <a class="end" href={link('/logs', { id: traceId })}>
              Follow these lines
            </a>
          </div>
          {lines.length === 0 ? (
            <p class="quiet">The logs that could be read have no line of this trace.</p>
          ) : (
            <LogLines lines={lines} traceId={traceId} />
          )}
        </section>
      )}
      {others !== undefined && (
        <section>
          <h2>Other work with this id</h2>
          <TracedWorkTable rows={others} />
        </section>
      )}
    </>
  )
}

/** If the spans of a call are not kept, only its outcome is known. */
function headlineOf({ call, work }: Trace): string {
  if (work !== undefined) return visible(traceHeadline(work, timeText))
  if (call === null) return ''
  return asSentence(`${capitalized(call.outcome)} at ${timeText(call.at)}: ${call.reason}`)
}

interface WaterfallsProps {
  readonly rows: readonly TraceRow[]
  /** The first of these traces that is still kept stands beside the rows. */
  readonly goodIds: readonly string[]
}

function Waterfalls({ goodIds: [goodId, ...spareIds], rows }: WaterfallsProps) {
  if (rows.length === 0)
    return (
      <p class="nothing">
        Its path is not known, because only the latest calls are kept in detail.
      </p>
    )
  if (goodId !== undefined)
    return <BesideGood key={goodId} rows={rows} id={goodId} spareIds={spareIds} />
  return (
    <section>
      <Waterfall rows={rows} axisMs={lengthMsOf(rows)} />
    </section>
  )
}

interface BesideGoodProps extends Pick<WaterfallsProps, 'rows'> {
  readonly id: string
  readonly spareIds: readonly string[]
}

function BesideGood({ id, rows, spareIds }: BesideGoodProps) {
  const { answer: good, problem } = useAnswer(
    '/timelines/{id}',
    { parts: { id }, query: WHOLE },
    0,
  ).value
  if (good === undefined && problem !== undefined) {
    return (
      <>
        <Waterfalls rows={rows} goodIds={spareIds} />
        {spareIds.length === 0 && (
          <p class="nothing">{`The good trace could not be loaded: ${asSentence(problem.message)}`}</p>
        )}
      </>
    )
  }
  const goodRows = traceRows(good?.spans ?? [])
  const axisMs = Math.max(lengthMsOf(rows), lengthMsOf(goodRows))
  return (
    <div class="halves">
      <section aria-label="This trace">
        <h2>This trace</h2>
        <Waterfall rows={rows} axisMs={axisMs} />
      </section>
      <section aria-label="A good one">
        <h2>A good one</h2>
        {good === undefined ? (
          <p class="quiet">Asking the node…</p>
        ) : (
          <>
            <Waterfall rows={goodRows} axisMs={axisMs} />
            <p class="quiet gaps">
              {`${headlineOf(good)} `}
              <Name kind="call" id={good.trace_id ?? id}>
                Open it
              </Name>
            </p>
            <Lacks
              sentences={missingSentences(
                good.missing?.filter(({ what }) => what === 'traces'),
                timeText,
              )}
            />
          </>
        )}
      </section>
    </div>
  )
}

function Details({ rows }: { readonly rows: readonly TraceRow[] }) {
  const explained = rows
    .map((row, at) => ({ row, details: traceDetails(rows, at) }))
    .filter(({ details }) => details.length > 0)
  if (explained.length === 0) return null
  return (
    <section aria-label="Details">
      <h2>Details</h2>
      {explained.map(({ details, row }, at) => (
        <div key={at} class="trace-details">
          <p>
            <RowName row={row} />
          </p>
          <div>
            {details.map(({ kind, text }, line) => (
              <p key={line} class={`is-${kind}`}>
                {kind === 'frame' || kind === 'statement' ? (
                  <code>{visible(text)}</code>
                ) : (
                  visible(text)
                )}
              </p>
            ))}
          </div>
        </div>
      ))}
    </section>
  )
}

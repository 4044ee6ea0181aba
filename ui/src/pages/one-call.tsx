/**
 * Shows one call as a timeline with a bar for each span and node, so that the user can see where
 * the time was spent.
 */
import {
  type TraceRow,
  traceRowDetails,
  traceRows,
  traceRowTitle,
} from '../../../src/core/wire/monitoring/trace-rows.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { GapNotice } from '../parts/gap-notice.tsx'
import { amount, capitalized, clock, named, visible } from '../words.ts'
import { Missing } from './missing.tsx'

export function OneCall({ id }: { readonly id: string }) {
  const state = useAnswer('/timelines/{id}', { parts: { id } }, 5_000)
  return (
    <Asked state={state.value} missing={<UnknownCall id={id} />}>
      {({ call, spans, trace_id: trace }) => (
        <>
          <h1>
            <bdi>{named(call?.function ?? spans[0]?.name ?? id)}</bdi>
          </h1>
          <p class="lead">
            {call !== null &&
              `${capitalized(call.outcome)} at ${clock(call.at, now.value, true)}: ${visible(call.reason)}. `}
            {`Request ${named(id)}${trace === null ? '' : `, trace ${named(trace)}`}.`}
          </p>
          {spans.length === 0 ? (
            <p class="quiet">
              Its path is not known, because only the latest calls are kept in detail.
            </p>
          ) : (
            <Spans spans={traceRows(spans)} />
          )}
        </>
      )}
    </Asked>
  )
}

function UnknownCall({ id }: { readonly id: string }) {
  const { answer } = useAnswer('/calls', { query: { limit: 1 } }, 0).value
  return (
    <>
      <Missing what="call" name={id} known={[{ name: 'the latest calls', href: '/calls' }]} />
      <GapNotice answer={answer} />
    </>
  )
}

function Spans({ spans }: { readonly spans: readonly TraceRow[] }) {
  const start = Math.min(...spans.map((span) => span.started_at))
  const end = Math.max(...spans.map((span) => span.started_at + span.duration_ms / 1000))
  const length = Math.max(end - start, 1e-6)
  return (
    <section>
      <ul class="lanes">
        {spans.map((span, index) => {
          const left = ((span.started_at - start) / length) * 100
          const placeOf = (widthMs: number) => ({
            left: `${left}%`,
            right: `${100 - left - Math.max(0.3, (widthMs / 1000 / length) * 100)}%`,
          })
          const ms = span.repeats?.total_ms ?? span.duration_ms
          const details = traceRowDetails(span)
          return (
            <li
              key={`${span.node_id} ${span.name} ${span.summary} ${span.started_at} ${span.depth}`}
              class="lane timed"
            >
              <span style={{ paddingLeft: `${span.depth * 12}px` }}>
                <bdi>{span.summary ? visible(traceRowTitle(span)) : named(span.name)}</bdi>
                <span class="faint">{` on ${named(span.node_name)}`}</span>
                {details !== '' && <div class="faint">{visible(details)}</div>}
                {span.error !== '' && span.error !== spans[index + 1]?.error && (
                  <div class="crit">{visible(span.error)}</div>
                )}
              </span>
              <div class="bar" title={visible(span.error)}>
                {span.repeats && <i class="waited" style={placeOf(span.duration_ms)} />}
                <i
                  class={span.error === '' ? '' : 'critical'}
                  style={placeOf(Math.min(ms, span.duration_ms))}
                />
              </div>
              <span class="num">{`${amount(ms)} ms`}</span>
            </li>
          )
        })}
      </ul>
      <div class="axis lanes-axis timed-axis" aria-hidden="true">
        <span>0</span>
        <span>{`${amount(length * 1000)} ms`}</span>
      </div>
    </section>
  )
}

/** The table of routes, calls, deliveries and steps, each of which opens its trace. */
import type { TracedWork } from '../../../src/core/wire/monitoring/management-traces.ts'
import { traceDuration } from '../../../src/core/wire/monitoring/trace-wording.ts'
import { timeText } from '../data/time-text.ts'
import { capitalized, named, visible } from '../words.ts'
import { Name } from './links.tsx'
import { Heads } from './listing.tsx'

const MARKS: Readonly<Record<TracedWork['outcome'], string>> = {
  failed: 'crit',
  refused: 'warn',
  abandoned: 'warn',
  slow: 'warn',
  ok: 'quiet',
}
const ERROR_CHARACTERS_MAX = 200

export function TracedWorkTable({
  rows,
}: {
  readonly rows: readonly (TracedWork & { readonly key?: number })[]
}) {
  return (
    <table class="traced">
      <Heads>
        {[
          ['Began', 'w-number'],
          ['Name', 'w-name'],
          ['Outcome', 'w-number p2'],
          ['Took', 'num w-figure'],
          ['Why', 'why p2'],
          ['Node', 'w-short p2'],
          ['Release', 'w-short p3'],
        ]}
      </Heads>
      <tbody>
        {rows.map((work) => {
          const { at, duration_ms, id, key, name, node, node_id, outcome, release } = work
          const why = whyOf(work)
          return (
            <tr key={key ?? `${node_id} ${id} ${name} ${at}`} class="go">
              <td>
                <Name kind="call" id={work.trace_id}>
                  {timeText(at)}
                </Name>
              </td>
              <td>
                <bdi>{named(name)}</bdi>
                <div class="below">
                  <span class={MARKS[outcome]}>{capitalized(outcome)}</span>
                  {` on ${named(node)}${why && `: ${why}`}`}
                </div>
              </td>
              <td class={`p2 ${MARKS[outcome]}`}>{outcome}</td>
              <td class="num">{traceDuration(duration_ms)}</td>
              <td class="why wrap p2">{why}</td>
              <td class="p2">
                <bdi>{named(node)}</bdi>
              </td>
              <td class="p3">
                <bdi>{named(release ?? '')}</bdi>
              </td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

function whyOf({ error, outcome, usual_ms }: TracedWork): string {
  if (outcome === 'slow' && usual_ms) return `It usually takes ${traceDuration(usual_ms)}.`
  if (outcome === 'abandoned') return 'Its client left before the answer.'
  const isLong = error.length > ERROR_CHARACTERS_MAX
  return visible(isLong ? `${error.slice(0, ERROR_CHARACTERS_MAX)}…` : error)
}

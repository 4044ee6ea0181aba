/** The tables below the charts of some work: its levels, its example traces and what it uses. */

import type { ComponentChildren } from 'preact'
import { callingWork } from '../../../src/core/base/call-graph/caller-label.ts'
import type { WorkExample, WorkLine } from '../../../src/core/wire/monitoring/management-work.ts'
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { now } from '../data/fabric.ts'
import { everyMsOf } from '../data/work-changes.ts'
import type { RangeQuery } from '../range.ts'
import { amount, clock, duration, named } from '../words.ts'
import { Heads, Listing } from './listing.tsx'
import type { Shown } from './metrics.ts'
import { NumbersTable, WorkName } from './work-table.tsx'

const EXAMPLES_MAX = 3
const USED_MAX = 20

interface LevelsProps {
  readonly write: Shown['write']
  readonly rows: readonly (WorkLine & { readonly key: string; readonly title: ComponentChildren })[]
}

export function LevelsTable({ rows, write }: LevelsProps) {
  const titles = ['Latest', 'Highest', 'Oldest']
  return (
    <table>
      <Heads>{[['Part'], ...titles.map((title) => [title, 'num w-number'] as const)]}</Heads>
      <tbody>
        {rows.map(({ key, title, values: { level = [], oldest_ms: ages } }) => {
          const oldestMs = ages?.at(-1)
          return (
            <tr key={key}>
              <td class="wrap">{title}</td>
              <td class="num">{write(level.at(-1))}</td>
              <td class="num">{write(Math.max(0, ...level.map((value) => value ?? 0)))}</td>
              <td class="num">{duration(oldestMs && oldestMs / 1000)}</td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

export function tracePage({ id }: WorkExample): string {
  return link(`/calls/${encodeURIComponent(id)}`)
}

/** Lists the slowest examples of the charted time, and the latest ones that failed. */
export function ExampleTraces({ examples }: { readonly examples: readonly WorkExample[] }) {
  if (examples.length === 0) return null
  const sorted = examples.toSorted((a, b) => (b.ms ?? 0) - (a.ms ?? 0) || b.at - a.at)
  const shown = [...Map.groupBy(sorted, ({ ms }) => ms === null).values()].flatMap((alike) =>
    alike.slice(0, EXAMPLES_MAX),
  )
  return (
    <Listing
      title="Example traces"
      none=""
      heads={[['At', 'w-number'], ['Trace'], ['Took', 'num w-number']]}
    >
      {shown.map((example) => (
        <tr key={`${example.at} ${example.id} ${example.ms}`}>
          <td>{clock(example.at, now.value, true)}</td>
          <td>
            <a href={tracePage(example)}>{named(example.id)}</a>
          </td>
          <td class="num">{example.ms === null ? 'failed' : `${amount(example.ms)} ms`}</td>
        </tr>
      ))}
    </Listing>
  )
}

/** @param caller The work as `KIND:NAME`. */
export function DependsOn({
  caller,
  range,
  service,
}: {
  readonly caller: string
  readonly service: string | undefined
  readonly range: RangeQuery
}) {
  const query = { ...range, all: 'true', routes: 'true' }
  const { answer } = useAnswer('/work/graph', { query }, 3 * everyMsOf(range)).value
  const rows = (answer?.edges ?? [])
    .filter(({ from, to }) => from === caller && !to.startsWith('program:'))
    .filter(({ from_service = service }) => service === undefined || from_service === service)
    .slice(0, USED_MAX)
    .map((edge) => ({
      key: `${edge.from_service} ${edge.to}`,
      title: <WorkName {...callingWork(edge.to)} />,
      numbers: edge,
    }))
  if (rows.length === 0) return null
  return (
    <section>
      <h2>Depends on</h2>
      <NumbersTable head="Name" rows={rows} />
    </section>
  )
}

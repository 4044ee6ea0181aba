/** Lists of measured work and resources, for the pages that lead to their charts. */
import { callerLabel } from '../../../src/core/base/call-graph/caller-label.ts'
import type { WorkSummary } from '../../../src/core/wire/monitoring/management-work.ts'
import { useAnswer } from '../data/answer.ts'
import { everyMsOf, WORK_EVERY_MS } from '../data/work-changes.ts'
import { rangeTitle, wholeRangeQuery } from '../range.ts'
import { named, whole } from '../words.ts'
import { isFound } from './filter.tsx'
import { GapNotice } from './gap-notice.tsx'
import { Listing } from './listing.tsx'
import { mostlyFails } from './recent-work.ts'
import { useOrder } from './still.ts'
import { NumbersTable, shownService, WorkName, workPage } from './work-table.tsx'

const ROWS_MAX = 100

/** Lists what was published, including topics that nobody subscribes to. */
export function PublishedTopics() {
  return <Subjects kind="publication" operation="publish" title="Published" head="Topic" />
}

interface SubjectsProps extends Readonly<Record<'head' | 'kind' | 'operation' | 'title', string>> {
  /** The work of the last minute. The averages of a long range would hide that it fails now. */
  readonly recent?: readonly WorkSummary[]
}

export function Subjects({ head, kind, operation, recent = [], title }: SubjectsProps) {
  const query = { kind, ...wholeRangeQuery() }
  const { answer } = useAnswer('/work', { query }, everyMsOf(wholeRangeQuery())).value
  const isListed = (one: WorkSummary) =>
    one.kind === kind && one.operation === operation && isFound(one.name, shownService(one) ?? '')
  const failing = new Map(
    recent
      .filter(isListed)
      .filter(mostlyFails)
      .map((one) => [callerLabel(one), one]),
  )
  const sorted = useOrder(
    (answer?.work ?? []).filter(isListed),
    callerLabel,
    (a, b) => Number(failing.has(callerLabel(b))) - Number(failing.has(callerLabel(a))),
  )
  const rows = sorted.slice(0, ROWS_MAX).map((one) => {
    const share = failing.get(callerLabel(one))?.failed_percent
    const note = share && <div class="crit">{`${whole(share)} % failed in the last minute`}</div>
    return {
      key: callerLabel(one),
      title: (
        <>
          <WorkName {...one} />
          {note}
        </>
      ),
      numbers: one,
    }
  })
  if (rows.length === 0) return null
  return (
    <section>
      <h2>{`${title}: ${rangeTitle().toLowerCase()}`}</h2>
      <GapNotice answer={answer} />
      <NumbersTable head={head} rows={rows} />
      {sorted.length > ROWS_MAX && (
        <p class="faint">{`${whole(sorted.length - ROWS_MAX)} more: the filter finds them.`}</p>
      )}
    </section>
  )
}

const CHARTED: ReadonlySet<string> = new Set(['heap', 'memory', 'file_descriptors'])
const IN_BYTES: ReadonlySet<string> = new Set(['heap', 'memory', 'send_buffer', 'cache_bytes'])

function amountOf(resource: string, value: number): string {
  if (!IN_BYTES.has(resource)) return whole(value)
  return value < 2 ** 20 ? `${whole(value / 2 ** 10)} kB` : `${whole(value / 2 ** 20)} MB`
}

/** @param node The name of the node. */
export function Resources({ node }: { readonly node: string }) {
  const { answer } = useAnswer('/work/resources', {}, WORK_EVERY_MS).value
  const readings = (answer?.resources ?? []).filter((one) => one.node === node)
  if (readings.length === 0) return null
  return (
    <Listing
      title="Limits"
      none=""
      heads={[
        ['Resource'],
        ['Full', 'w-short'],
        ['Used', 'num w-short p2'],
        ['Limit', 'num w-short p2'],
        ['Raised by', 'why p2'],
      ]}
    >
      {readings.map(({ evicts, limit, name = '', resource, setting = '', used }) => (
        <tr key={`${resource} ${name}`}>
          <td class="wrap">
            {CHARTED.has(resource) ? (
              <a href={workPage('resource', resource)}>{resource.replaceAll('_', ' ')}</a>
            ) : (
              named(`${resource.replaceAll('_', ' ')} ${name}`)
            )}
          </td>
          <td class={used >= 0.8 * limit && evicts !== true ? 'warn strong' : undefined}>
            <span class="fill">
              <i style={{ width: `${Math.min(100, (100 * used) / limit)}%` }} />
            </span>
            {`${whole((100 * used) / limit)} %`}
          </td>
          <td class="num p2">{amountOf(resource, used)}</td>
          <td class="num p2">{amountOf(resource, limit)}</td>
          <td class="why quiet p2">{named(setting)}</td>
        </tr>
      ))}
    </Listing>
  )
}

/**
 * The queues page shows which queues are not draining. Each row describes the queue's state in
 * words before it gives the numbers.
 */
import type { QueueRow } from '../../../src/core/wire/monitoring/management-queues.ts'
import { link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { BADNESS, isWell, nameOf, now, statusWith } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { BacklogLine } from '../parts/backlog-line.tsx'
import { Filter, isFound, NothingFound } from '../parts/filter.tsx'
import { Glyph, MARK_OF, TONE_OF, WORD_OF } from '../parts/glyph.tsx'
import { queuePath } from '../parts/links.tsx'
import { Heads } from '../parts/listing.tsx'
import { useOrder } from '../parts/still.ts'
import { rangeTitle } from '../range.ts'
import {
  allOf,
  amount,
  capitalized,
  compareNames,
  counted,
  duration,
  named,
  visible,
  whole,
} from '../words.ts'

/**
 * Each sparkline needs a separate request, so they are only fetched for the first rows, and only if
 * the screen is wide enough to show them.
 */
const LINES_MAX = 20
const WIDE = matchMedia('(min-width: 1181px)')

export function Queues() {
  const state = useAnswer('/catalog?type=queues', { query: { limit: 1000 } })
  return (
    <>
      <h1>Queues</h1>
      <Asked state={state.value}>
        {({ answered, asked, queues }) => {
          const rows = queues.map((one) => ({
            ...one,
            status: statusWith('queue', `${one.cluster_id}/${one.name}`, one.status),
          }))
          const shown = rows.filter(({ cluster_id: id, name, summary }) =>
            isFound(name, id, summary),
          )
          return (
            <>
              <p class="lead">
                {verdictOf(rows)}
                {answered < asked &&
                  ` ${whole(asked - answered)} of ${counted(asked, 'node')} did not answer.`}
              </p>
              {queues.length === 0 ? (
                <p class="nothing">
                  Nodes started with <code>--enable-queue</code> have queues.{' '}
                  <code>mpreg queue create orders</code> makes one.
                </p>
              ) : (
                <div class="filters">
                  <Filter
                    label="Filter by name, cluster or state"
                    placeholder="Name, cluster, state"
                  />
                </div>
              )}
              {queues.length > 0 && shown.length === 0 && (
                <NothingFound path="/queues" what="queue" />
              )}
              {shown.length > 0 && <QueueTable rows={shown} />}
            </>
          )
        }}
      </Asked>
    </>
  )
}

/** The key includes the nodes, because two queues in one cluster can have the same name. */
function keyOf({ cluster_id: cluster, name, nodes }: QueueRow): string {
  return [cluster, name, ...nodes].join('\n')
}

function verdictOf(queues: readonly QueueRow[]): string {
  const unwell = queues.filter(({ status }) => !isWell(status)).length
  if (queues.length === 0) return 'There are none.'
  if (unwell === 0)
    return queues.length === 1 ? 'It is healthy.' : `${allOf(queues.length)} are healthy.`
  return `${whole(unwell)} of ${whole(queues.length)} ${unwell === 1 ? 'is' : 'are'} not healthy.`
}

function QueueTable({ rows }: { readonly rows: readonly QueueRow[] }) {
  const hasRoom = WIDE.matches
  const sorted = useOrder(
    rows,
    keyOf,
    (a, b) =>
      BADNESS[b.status] - BADNESS[a.status] ||
      compareNames(a.name, b.name) ||
      compareNames(a.cluster_id, b.cluster_id),
  )
  const alike = Map.groupBy(rows, ({ cluster_id: id, name }) => `${id}/${name}`)
  /**
   * If several queues in a cluster have the same name, the node's name is shown to tell them apart.
   */
  const nodeToName = ({ cluster_id: id, name, nodes }: QueueRow): string | null =>
    (alike.get(`${id}/${name}`)?.length ?? 0) > 1 ? (nodes[0] ?? null) : null
  return (
    <table>
      <Heads>
        {[
          ['Queue', 'w-name'],
          ['Cluster', 'w-short p2'],
          ['What happens', 'p2'],
          ['Waiting', 'num w-figure'],
          [rangeTitle(), 'w-short p4'],
          ['In flight', 'num w-figure p2'],
          ['Consumers', 'num w-number'],
          ['In/s', 'num w-count p4'],
          ['Out/s', 'num w-count p3'],
          ['Oldest', 'num w-figure p2'],
          ['Dead', 'num w-count p2'],
        ]}
      </Heads>
      <tbody>
        {sorted.map((one, at) => {
          const colour = TONE_OF[one.status]
          const isStuck = colour !== ''
          // The counts of a queue whose node is down are unknown, and must not be shown as zero.
          const isKnown = one.status !== 'unavailable'
          const countOf = (value: number): string => (isKnown || value > 0 ? whole(value) : '–')
          return (
            <tr key={keyOf(one)} class="go">
              <td>
                <Glyph
                  mark={MARK_OF[one.status]}
                  word={one.status === 'drained' ? 'for information' : WORD_OF[one.status]}
                />
                <a
                  href={link(queuePath(`${one.cluster_id}/${one.name}`), { node: nodeToName(one) })}
                >
                  <bdi title={named(one.name)}>{named(one.name)}</bdi>
                </a>
                {nodeToName(one) !== null && (
                  <span class="faint">{` on ${named(nameOf(nodeToName(one) ?? ''))}`}</span>
                )}
                <div class="below">{`${named(one.cluster_id)}. ${capitalized(visible(one.summary))}`}</div>
              </td>
              <td class="p2">
                <bdi>{named(one.cluster_id)}</bdi>
              </td>
              <td class={`p2 wrap ${colour || 'quiet'}`}>{capitalized(visible(one.summary))}</td>
              <td class={`num ${isStuck && one.waiting > 0 ? `${colour} strong` : ''}`}>
                {countOf(one.waiting)}
              </td>
              <td class="p4">
                {at < LINES_MAX && hasRoom && (
                  <BacklogLine queue={`${one.cluster_id}/${one.name}`} />
                )}
              </td>
              <td class="num p2">{countOf(one.in_flight)}</td>
              <td
                class={`num ${isStuck && isKnown && one.consumers === 0 ? `${colour} strong` : ''}`}
              >
                {countOf(one.consumers)}
              </td>
              <td class="num p4">{amount(one.sent_per_second)}</td>
              <td
                class={`num p3 ${isStuck && one.acknowledged_per_second === 0 ? `${colour} strong` : ''}`}
              >
                {amount(one.acknowledged_per_second)}
              </td>
              <td class="num p2">
                {one.oldest_at === null ? '–' : duration(now.value - one.oldest_at)}
              </td>
              <td class="num p2">{countOf(one.dead_letters)}</td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

/**
 * Tables of measured work, and the links to the pages of functions, queues, topics and programs.
 */

import type { ComponentChildren } from 'preact'
import { type CallingWork, identityOf } from '../../../src/core/base/call-graph/caller-label.ts'
import type {
  ListedChange,
  WorkNumbers,
} from '../../../src/core/wire/monitoring/management-work.ts'
import { answersText } from '../../../src/core/wire/monitoring/work-units.ts'
import { link } from '../address.ts'
import { namesServices, now } from '../data/fabric.ts'
import { amount, clock, named, percent, visible, whole } from '../words.ts'
import { alike } from './alike.ts'
import { Heads, Listing } from './listing.tsx'

const CHANGES_MAX = 8
/** The queue's own page needs its cluster, which measurements do not name. */
const PATHS: Readonly<Record<string, string>> = {
  call: '/functions',
  message: '/work/message',
  publication: '/topics',
  program: '/programs',
  connection: '/programs',
}

export const WORK_NOUNS: Readonly<Record<string, string>> = {
  call: 'function',
  message: 'queue',
  publication: 'topic',
  route: 'HTTP route',
}

/** @param service That of a route. It is left out of the address if the fabric has only one. */
export function workPage(kind: string, name: string, service?: string): string {
  const path = Object.hasOwn(PATHS, kind) ? PATHS[kind] : `/work/${encodeURIComponent(kind)}`
  return link(`${path}/${encodeURIComponent(name)}`, {
    service: shownService({ kind, name, service }) ?? null,
  })
}

/** Returns the service that tells this work from that of other services, if it needs one. */
export function shownService(work: CallingWork): string | undefined {
  return namesServices.value ? identityOf(work).service : undefined
}

/**
 * Names in parentheses, such as `(other)`, stand for several things and have no page.
 * With `isBare`, the surroundings name the service.
 */
export function WorkName(work: CallingWork & { readonly isBare?: boolean }) {
  const { isBare, kind, name } = work
  const service = shownService(work)
  const text = <bdi>{named(name)}</bdi>
  return (
    <>
      {name.startsWith('(') ? text : <a href={workPage(kind, name, service)}>{text}</a>}
      {service !== undefined && !isBare && <span class="faint">{` of ${named(service)}`}</span>}
    </>
  )
}

export interface NumbersRow {
  readonly key: string
  readonly title: ComponentChildren
  readonly numbers: WorkNumbers
}

export function NumbersTable({
  head,
  rows,
}: {
  readonly head: string
  readonly rows: readonly NumbersRow[]
}) {
  return (
    <table>
      <Heads>
        {[
          [head],
          ['Per second', 'num w-number'],
          ['Failed %', 'num w-number'],
          ['p50 ms', 'num w-number p2'],
          ['p95 ms', 'num w-number'],
          ['Lost', 'num w-number p2', 'Work that expired, or was dropped, refused or abandoned'],
        ]}
      </Heads>
      <tbody>
        {rows.map(({ key, numbers, title }) => {
          const losses = Object.entries(numbers.losses)
          return (
            <tr key={key}>
              <td class="wrap">
                {title}
                {numbers.answers && <div class="quiet">{visible(answersText(numbers))}</div>}
              </td>
              <td class="num">{amount(numbers.per_second)}</td>
              <td class={`num ${(numbers.failed_percent ?? 0) >= 1 ? 'warn strong' : ''}`}>
                {percent(numbers.failed_percent)}
              </td>
              <td class="num p2">{amount(numbers.p50_ms)}</td>
              <td class="num">{amount(numbers.p95_ms)}</td>
              <td
                class={`num p2 ${losses.length > 0 ? 'warn strong' : ''}`}
                title={losses.map(([reason, count]) => `${whole(count)} ${reason}`).join(', ')}
              >
                {whole(losses.reduce((sum, [, count]) => sum + count, 0))}
              </td>
            </tr>
          )
        })}
      </tbody>
    </table>
  )
}

/** Lists the latest changes. A deploy to several nodes is one row. */
export function ChangeList({ changes }: { readonly changes: readonly ListedChange[] }) {
  const rows = alike(changes, ({ at, labels, summary }) =>
    JSON.stringify([
      Math.floor(at / 600),
      labels.node ? summary.replace(labels.node, '') : summary,
    ]),
  )
  // A change that names the work, such as a deploy, must not be crowded out by later general ones.
  const isGeneral = ({ latest }: (typeof rows)[number]) => Number(latest.subjects === undefined)
  const kept = new Set(rows.toSorted((a, b) => isGeneral(a) - isGeneral(b)).slice(0, CHANGES_MAX))
  return (
    <Listing title="Changes" none="None in this time." heads={[['At', 'w-number'], ['What']]}>
      {rows
        .filter((row) => kept.has(row))
        .map(({ all, latest: { at, labels, summary } }) => (
          <tr key={`${at} ${summary}`}>
            <td>{clock(at, now.value, true)}</td>
            <td class="wrap">
              {namesServices.value && labels.service && (
                <span class="faint">{`${named(labels.service)}: `}</span>
              )}
              {visible(summary)}
              {all.length > 1 && <span class="faint">{` and ${whole(all.length - 1)} alike`}</span>}
            </td>
          </tr>
        ))}
    </Listing>
  )
}

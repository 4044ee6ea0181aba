/** Unfinished work and its waits, as text for a terminal. */
import type { ManagementAnswer, WaitChain } from '../../../core/wire/index.ts'
import { localTime, tableText } from '../output/table.ts'
import { ageText } from './work-text.ts'

const PARTIAL =
  'Some waits may be missing, because a node or the database has not reported all of them.'

export function openWorkText({
  is_partial,
  omitted,
  open,
}: ManagementAnswer<'/work/open'>): string {
  const rows = open.map(({ has_ended, held_by, ms, node, text, waits_for }) => [
    ageText(ms),
    node,
    has_ended ? `${text} (ended)` : text,
    waits_for ?? '-',
    held_by ?? '-',
  ])
  const head = ['Oldest', 'Node', 'Work', 'Waits for', 'Held by']
  return [
    rows.length === 0 ? 'No such work is unfinished.' : tableText({ head, rows }),
    ...(omitted > 0 ? [`Rows left out: ${omitted}. Give a name or a node to see them.`] : []),
    ...(is_partial ? [PARTIAL] : []),
  ].join('\n')
}

/** The lines are not yet printable, because they have names that applications have chosen. */
export function chainLines({ at, is_partial, links }: WaitChain): string[] {
  return [
    `At ${localTime(at)}:`,
    ...links.map(({ summary }, index) => `${index + 1}. ${summary}`),
    ...(is_partial ? [PARTIAL] : []),
  ]
}

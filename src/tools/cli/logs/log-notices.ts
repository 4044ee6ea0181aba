/** The sentences with which `mpreg logs` says what its lines lack. */
import {
  type FabricLog,
  type LoggingNode,
  lacksOfLog,
  type MissingLog,
  missingSentences,
} from '../../../core/wire/index.ts'
import { localTime } from '../output/table.ts'
import type { LogsQuery } from './ask-logs.ts'

const NAMES_MAX = 20
const WHY_MISSING: Readonly<Record<MissingLog['reason'], string>> = {
  down: 'down or unreachable',
  no_answer: 'no answer in time',
  no_reports: 'a Python node, or one without monitoring',
  other_cluster: 'another cluster; ask one of its nodes',
  forbidden:
    'no right to read it; ask it directly, or pass a token of at least 32 characters that is valid there',
}
const WHY_OFF: Partial<Record<LoggingNode['lease'], string>> = {
  none: 'Add --follow to switch them on.',
  forbidden:
    "Switching them on needs an operator's token that is valid there, with at least 32 characters unless you ask that node directly.",
  full: 'Too many others are following scopes there.',
}

/** Describes what is true for as long as the answers stay the same. */
export function stateNotices({ missing, nodes, unknown }: FabricLog): string[] {
  const off = nodes.filter(({ scopes_on }) => !scopes_on)
  return [
    ...unknown.map((name) => `No node is called ${name}. Leave out --node to see all nodes.`),
    ...[...Map.groupBy(missing, ({ reason }) => reason)].map(
      ([reason, some]) =>
        `The log of ${namesOf(some)} is missing (${WHY_MISSING[reason] ?? reason}).`,
    ),
    ...[...Map.groupBy(off, ({ lease }) => lease)].map(
      ([lease, some]) =>
        `DEBUG lines of these scopes are off on ${namesOf(some)}. ${WHY_OFF[lease] ?? ''}`,
    ),
  ]
}

export function lackNotices(log: FabricLog, { ids }: Pick<LogsQuery, 'ids'>): string[] {
  return missingSentences(lacksOfLog(log, { isById: ids !== undefined }), localTime)
}

/** Describes what has happened to a node since its previous answer, if it has given one. */
export function changeNotices(node: LoggingNode, former: LoggingNode | undefined): string[] {
  const { cursor, lease, lost, name } = node
  const isSame = former?.cursor.process === cursor.process
  const wasLeased = isSame && (former?.lease === 'started' || former?.lease === 'renewed')
  const notices: string[] = []
  if (former !== undefined && !isSame)
    notices.push(`${name} has restarted. Its last lines before that may be missing.`)
  if (wasLeased && lease === 'started')
    notices.push(`The scopes had expired on ${name}, so DEBUG lines of that time may be missing.`)
  if (lost > 0) notices.push(`Lost ${linesText(lost)} of ${name}, counted before filtering.`)
  return notices
}

export function linesText(count: number): string {
  return count === 1 ? '1 line' : `${count} lines`
}

export function namesOf(nodes: readonly { readonly name: string }[]): string {
  const names = nodes.map(({ name }) => name).sort()
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  return names.slice(0, NAMES_MAX).join(', ') + more
}

/**
 * Writes log lines for catalog changes in two scopes. `fabric.router` helps to explain routing
 * decisions: it gets one line for each update that changed something or was partly refused.
 * `cluster` helps to find out where a function went: it lists the functions and nodes by name.
 */
import type { LogScope } from '../../../core/base/index.ts'
import type { CatalogDelta, NodeRemoval } from '../../../core/wire/index.ts'
import type { Applied, ChangeSource } from './changes.ts'

/** The maximum number of names listed in one line. Further names are only counted. */
const NAMES_MAX = 20

export function createChangeLines(log: LogScope) {
  const router = log.scope('fabric.router')
  const cluster = log.scope('cluster')
  return (applied: Applied, source: ChangeSource): void => {
    if (router.debugOn && (applied.changed || applied.refused.length > 0))
      router.debug(updateLine(applied, source))
    if (cluster.debugOn) for (const line of viewLines(applied, source)) cluster.debug(line)
  }
}

function updateLine({ counts, delta, refused }: Applied, source: ChangeSource): string {
  const numbers = Object.entries(counts).filter(([, count]) => count > 0)
  const reasons = new Map<string, number>()
  for (const { reason } of refused) reasons.set(reason, (reasons.get(reason) ?? 0) + 1)
  const what = [
    ...numbers,
    ...[...reasons].map(([reason, count]) => [`refused_${reason}`, count] as const),
  ]
  return `catalog update ${delta.update_id} source=${sourceText(source)} ${what.map(([name, count]) => `${name}=${count}`).join(' ') || 'refreshed'}`
}

/**
 * Builds the lines for the `cluster` scope. They say "announced" rather than "gained", because an
 * announcement may replace an older one of the same entry.
 */
function viewLines({ counts, delta }: Applied, source: ChangeSource): string[] {
  const from = `source=${sourceText(source)}`
  const lines: string[] = []
  const add = (what: string, count: number, names: readonly string[]): void => {
    if (count === 0) return
    const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
    lines.push(`${what} ${names.slice(0, NAMES_MAX).join(' ')}${more} ${from}`)
  }
  const functionName = ({ identity, node_id }: CatalogDelta['functions'][number]): string =>
    `${identity.name}@${identity.version}(${node_id})`
  add('functions announced', counts.functions_added, delta.functions.map(functionName))
  add(
    'functions withdrawn',
    counts.functions_removed,
    delta.function_removals.map(functionName as (removal: object) => string),
  )
  add('nodes announced', counts.nodes_added, delta.nodes.map(nodeName))
  add('nodes withdrawn', counts.nodes_removed, delta.node_removals.map(nodeName))
  return lines
}

function nodeName({ cluster_id, node_id }: NodeRemoval): string {
  return `${node_id}(${cluster_id})`
}

function sourceText(source: ChangeSource): string {
  return 'from' in source ? `${source.kind}:${source.from}` : source.kind
}

/**
 * Parses the cluster list that a file or a custom server provides, in the form `{"clusters":
 * [...]}`. Each unusable entry is reported with a reason.
 */
import { isObject, memberAt } from '../../core/base/index.ts'
import { textIn } from './json-answer.ts'
import { FOUND_MAX, type FoundCluster, type SourceAnswer } from './source.ts'

const SCORE_MAX = 100
const REQUIRED = ['cluster_id', 'server_url', 'bridge_url'] as const
/** The maximum length of a text field. Anything longer cannot be a real id or URL. */
const TEXT_MAX = 1_000

/**
 * Extracts the usable clusters from a parsed document.
 * @throws {Error} If the document contains no list.
 */
export function listedClusters(
  document: unknown,
  source: string,
): Pick<SourceAnswer, 'clusters' | 'omitted'> {
  const list: unknown = Array.isArray(document) ? document : memberAt(document, 'clusters')
  if (!Array.isArray(list)) throw new Error('it has no list "clusters"')
  const clusters: FoundCluster[] = []
  const omitted: string[] = []
  for (const [index, entry] of list.entries()) {
    if (clusters.length === FOUND_MAX) {
      omitted.push(`${source}: ${list.length - index} clusters after the first ${FOUND_MAX}`)
      break
    }
    const cluster = listed(entry, source)
    if (typeof cluster === 'object') clusters.push(cluster)
    else if (omitted.length < FOUND_MAX)
      omitted.push(`${source}: clusters[${index}]${nameOf(entry)} ${cluster}`)
  }
  return { clusters, omitted }
}

/** Parses one entry. Returns the cluster, or a description of what is wrong with the entry. */
function listed(entry: unknown, source: string): FoundCluster | string {
  if (!isObject(entry)) return 'is not an object'
  const missing = REQUIRED.filter((field) => !textIn(entry, field)?.trim())
  if (missing.length > 0) return `has no text ${missing.join(', ')}`
  const score = scoreOf(entry.health_score ?? SCORE_MAX)
  if (score === undefined) return `has a health_score that is not a number from 0 to ${SCORE_MAX}`
  const text = (field: string) => textIn(entry, field)?.trim()
  const id = text('cluster_id') ?? ''
  const cluster = {
    cluster_id: id,
    cluster_name: text('cluster_name') ?? id,
    region: text('region') ?? 'unknown',
    server_url: text('server_url') ?? '',
    bridge_url: text('bridge_url') ?? '',
    health_status: text('health_status')?.toLowerCase() ?? 'unknown',
  }
  const long = Object.entries(cluster).find(([, value]) => value.length > TEXT_MAX)
  if (long !== undefined)
    return `has a ${long[0]} of ${long[1].length} characters; at most ${TEXT_MAX} are taken`
  return {
    ...cluster,
    health_score: score,
    metadata: textsOf(entry.metadata),
    discovery_source: source,
  }
}

/**
 * Parses a health score. Numeric strings are accepted, because some registries store all values as
 * strings.
 */
function scoreOf(value: unknown): number | undefined {
  const score = typeof value === 'string' && value.trim() !== '' ? Number(value) : value
  return typeof score === 'number' && score >= 0 && score <= SCORE_MAX ? score : undefined
}

const TEXTS_MAX = 64

/** Returns an object's string-valued properties, within the limits on length and count. */
export function textsOf(value: unknown): Readonly<Record<string, string>> {
  if (!isObject(value)) return {}
  const texts = Object.entries(value).filter(
    (member): member is [string, string] => typeof member[1] === 'string',
  )
  return Object.fromEntries(texts.filter(([, text]) => text.length <= TEXT_MAX).slice(0, TEXTS_MAX))
}

function nameOf(entry: unknown): string {
  const id = textIn(entry, 'cluster_id') ?? textIn(entry, 'clusterId')
  return id === undefined ? '' : ` '${id.slice(0, TEXT_MAX)}'`
}

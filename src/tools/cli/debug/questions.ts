/**
 * The requests that make up a debug bundle: every path of the monitoring service, with the ids of
 * the node's clusters filled in.
 */
import { LOG_LINES_MAX } from '../../../core/telemetry/index.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, objectAt, textAt } from '../output/json-value.ts'
import { CommandFailure } from '../output/outcome.ts'

export interface Question {
  readonly path: string
  /** The file for the response, relative to the node's directory in the archive. */
  readonly file: string
  readonly timeoutMs?: number
  /**
   * A description of the response, set if an option explicitly requested it. The bundle is
   * incomplete without such a response.
   */
  readonly wanted?: string
}

/** The manifest entry for one request, describing its response or its error. */
export interface BundledFile {
  readonly endpoint: string
  readonly file: string | null
  readonly status: number | null
  readonly bytes: number
  readonly sha256: string | null
  readonly duration_ms: number | null
  /** Why there was no response, or why the response is not the requested data. */
  readonly error: string | null
}

export interface QuestionOptions {
  /** The duration of the CPU profile in seconds. If it is absent, no profile is recorded. */
  readonly profile?: number
  readonly heap?: boolean
}

/** The paths that are always requested, even from a node that does not list its endpoints. */
const usualPaths = [
  '/',
  '/endpoints',
  '/health',
  '/health/summary',
  '/metrics',
  '/metrics/unified',
  '/config',
  '/topology',
  '/alerts',
]
/** The maximum number of clusters that are queried individually. */
const CLUSTERS_MAX = 50
/** A heap snapshot takes seconds per gigabyte. */
const HEAP_TIMEOUT_MS = 300_000
/** Extra time allowed for a profile request, on top of the profile's duration. */
const PROFILE_GRACE_MS = 30_000
/** These paths are skipped because they need a name, are expensive, or stream indefinitely. */
const skippedPaths = /^\/(?:explain|debug|events|timelines|metrics\/targets)(?:\/|$)/

export async function questionsFor(
  client: MonitorClient,
  { heap, profile }: QuestionOptions,
): Promise<readonly Question[]> {
  const listed = listAt(await bodyOrNothing(client, '/endpoints'), 'endpoints')
    .filter((row) => textAt(row, 'method') === 'GET')
    .flatMap((row) => textAt(row, 'path') ?? [])
  const clusters = Object.keys(
    objectAt(await bodyOrNothing(client, '/health/clusters'), 'clusters'),
  ).slice(0, CLUSTERS_MAX)
  const paths = [...new Set([...usualPaths, ...listed])].filter(
    (path) => path.startsWith('/') && !skippedPaths.test(path),
  )
  return [
    ...paths
      .flatMap((path) => filled(path, clusters))
      .map((path) => ({ path, file: fileOf(path) })),
    ...(profile === undefined ? [] : [profileQuestion(profile)]),
    ...(heap === true ? [heapQuestion] : []),
  ]
}

const heapQuestion: Question = {
  path: '/debug/heap',
  file: 'debug/heap.heapsnapshot',
  timeoutMs: HEAP_TIMEOUT_MS,
  wanted: 'the heap snapshot',
}

function profileQuestion(seconds: number): Question {
  return {
    path: `/debug/profile?seconds=${seconds}`,
    file: 'debug/profile.cpuprofile',
    timeoutMs: seconds * 1000 + PROFILE_GRACE_MS,
    wanted: 'the CPU profile',
  }
}

function filled(path: string, clusters: readonly string[]): readonly string[] {
  if (path === '/log/lines') return [`${path}?limit=${LOG_LINES_MAX}`]
  if (path === '/routing/trace')
    return clusters.map((id) => `${path}?${new URLSearchParams({ destination: id })}`)
  if (path.includes('{cluster_id}'))
    return clusters.map((id) => path.replace('{cluster_id}', encodeURIComponent(id)))
  return path.includes('{') ? [] : [path]
}

function fileOf(path: string): string {
  const name =
    path
      .slice(1)
      .replace(/[^A-Za-z0-9./-]+/g, '_')
      .replaceAll('..', '_') || 'index'
  return path === '/metrics/prometheus' ? `${name}.txt` : `${name}.json`
}

/**
 * Returns the body regardless of the status, because an unhealthy node sends its normal body with
 * an error status. Returns an empty object if the request fails.
 */
async function bodyOrNothing(client: MonitorClient, path: string): Promise<unknown> {
  try {
    return (await client.getJson(path)).body
  } catch (error) {
    if (error instanceof CommandFailure) return {}
    throw error
  }
}

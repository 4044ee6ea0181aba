/**
 * Collects every number that a node exposes over HTTP, named by its location, such as `/metrics/rpc
 * metrics.p95_latency_ms`. List indices become `[]`, and keys that are data (clusters, URLs, ids)
 * become `*`, so that one name covers all numbers of a kind.
 */

import { get } from 'node:http'
import type { MonitoredNode } from '../../support/monitored-node.ts'
import { parseExposition } from './exposition-parser.ts'

/** Maps each name to the numbers found under it, in order. */
export type Numbers = ReadonlyMap<string, readonly number[]>

/** For each path that needs parameters, one or more concrete requests. */
export type Questions = Readonly<Record<string, readonly string[]>>

/**
 * Paths that are skipped because their responses contain no metrics: the profile, the heap snapshot
 * and the OpenAPI document.
 */
const NOT_ASKED = new Set(['/debug/profile', '/debug/heap', '/openapi.json'])

interface Endpoint {
  readonly method: string
  readonly path: string
}

/** Caches the endpoints of each node, which do not change while it runs. */
const endpointsOf = new WeakMap<MonitoredNode, readonly Endpoint[]>()

/**
 * @param questions Concrete URLs, including the query, for paths that cannot be requested as they
 *   are.
 * @param paths Requests only these paths. By default, all paths are requested.
 * @throws Error If a path responds with a status other than 200, 404 or 503. The message names the
 *   path.
 */
export async function numbersOf(
  node: MonitoredNode,
  questions: Questions,
  paths?: ReadonlySet<string>,
): Promise<Numbers> {
  const endpoints = endpointsOf.get(node) ?? (await node.json('/endpoints')).body.endpoints
  endpointsOf.set(node, endpoints)
  const numbers = new Map<string, number[]>()
  for (const { method, path } of endpoints as readonly Endpoint[]) {
    if (method !== 'GET' || NOT_ASKED.has(path) || paths?.has(path) === false) continue
    // An explanation always needs a subject.
    const standard = path.startsWith('/explain/') ? `${path}?name=nobody` : path
    for (const asked of questions[path] ?? [standard]) {
      const { status, text } = await answerTo(node.url + asked)
      if (![200, 404, 503].includes(status)) throw new Error(`GET ${asked}: ${status}`)
      if (path === '/metrics/prometheus')
        readExposition(text, (name, value) => add(`${path} ${name}`, value))
      else walk(JSON.parse(text), '', (name, value) => add(`${path} ${name}`, value))
    }
  }
  return numbers

  function add(name: string, value: number): void {
    const known = numbers.get(name)
    if (known === undefined) numbers.set(name, [value])
    else known.push(value)
  }
}

/**
 * Uses `http.get` because a test makes thousands of requests, and `fetch` costs more than the node
 * spends on most responses.
 */
function answerTo(url: string): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    get(url, (response) => {
      let text = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => (text += chunk))
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text }))
      response.on('error', reject)
    }).on('error', reject)
  })
}

/** Returns the HTTP path at which a number is exposed. */
export function pathOf(name: string): string {
  return name.slice(0, name.indexOf(' '))
}

/** Returns an earlier reading, with new numbers for the paths that were requested again. */
export function updated(before: Numbers, paths: ReadonlySet<string>, latest: Numbers): Numbers {
  return new Map([...[...before].filter(([name]) => !paths.has(pathOf(name))), ...latest])
}

/**
 * Returns the names whose numbers differ between two readings, including names that occur in only
 * one of them.
 */
export function movedBetween(before: Numbers, after: Numbers): Set<string> {
  const names = new Set([...before.keys(), ...after.keys()])
  return new Set([...names].filter((name) => String(before.get(name)) !== String(after.get(name))))
}

function walk(value: unknown, path: string, found: (name: string, value: number) => void): void {
  if (typeof value === 'number') return found(path, value)
  if (typeof value !== 'object' || value === null) return
  if (Array.isArray(value)) {
    for (const element of value) walk(element, `${path}[]`, found)
    return
  }
  const isKeyedByData = KEYED_BY_DATA.some((pattern) => pattern.test(path))
  for (const [key, member] of Object.entries(value)) {
    const step = isKeyedByData || !/^[a-z]\w*$/i.test(key) ? '*' : key
    walk(member, path === '' ? step : `${path}.${step}`, found)
  }
}

/** The keys of these objects are data, even though they look like ordinary member names. */
const KEYED_BY_DATA = [
  /^clusters$/,
  /cluster_details$/,
  /^topology\.clusters$/,
  /connections_by_cluster$/,
  /rejection_reasons$/,
  /snapshot_(?:saved|restored)_counts$/,
]

function readExposition(text: string, found: (name: string, value: number) => void): void {
  for (const { samples } of parseExposition(text, 'prometheus')) {
    for (const { labels, name, value } of samples) {
      const named = Object.entries(labels).map(
        ([label, text]) => `${label}=${NAMED_LABELS.has(label) ? text : '*'}`,
      )
      found(named.length === 0 ? name : `${name}{${named.join()}}`, value)
    }
  }
}

/** Labels whose values are fixed in the code, so that each value counts as a separate number. */
const NAMED_LABELS = new Set([
  'system',
  'state',
  'role',
  'severity',
  'kind',
  'status',
  'reason',
  'level',
  'outcome',
  'store',
])

/**
 * Every number a node shows over HTTP, by where it stands: `/metrics/rpc metrics.p95_latency_ms`.
 * Indices of lists become `[]` and keys that data names (clusters, urls, ids) become `*`, so that
 * one name stands for all numbers of a kind.
 */

import { get } from 'node:http'
import type { MonitoredNode } from '../support/monitored-node.ts'
import { parseExposition } from './exposition-parser.ts'

/** The numbers that stand under one name, in their order. */
export type Numbers = ReadonlyMap<string, readonly number[]>

/** What to ask on a path that needs to be asked something: one or several questions. */
export type Questions = Readonly<Record<string, readonly string[]>>

/**
 * Answers that are not numbers to look at: pictures of the process, the contract, and the index,
 * whose only numbers are elsewhere too.
 */
const NOT_ASKED = new Set(['/debug/profile', '/debug/heap', '/openapi.json'])

interface Endpoint {
  readonly method: string
  readonly path: string
}

/** The paths of a node do not change while it runs. */
const endpointsOf = new WeakMap<MonitoredNode, readonly Endpoint[]>()

/**
 * @param questions a path's own paths with query, for those that can not be asked as they are
 * @param paths asks these only; default: all
 * @throws Error naming a path that answers neither 200 nor what its question is known to give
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
    // An explanation is always about something.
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

/** A test asks thousands of times, and `fetch` costs more than the node spends on most answers. */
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

/** On which path a number stands. */
export function pathOf(name: string): string {
  return name.slice(0, name.indexOf(' '))
}

/** The numbers of an earlier look, with new ones for the paths that were asked again. */
export function updated(before: Numbers, paths: ReadonlySet<string>, latest: Numbers): Numbers {
  return new Map([...[...before].filter(([name]) => !paths.has(pathOf(name))), ...latest])
}

/** The names whose numbers differ between two looks, those that only one of them has included. */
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

/** Members of these are named by data whose names look like any other. */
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

/** Labels whose values the code names, so that each is a number of its own. */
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

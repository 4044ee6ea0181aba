/**
 * Keeps the fabric of this page up to date: everything once, then one stream of events a window.
 *
 * A hidden window closes its stream, since browsers allow few to a host, and resumes where it was.
 * A pause collects what comes and applies it on "Go on". A node that is frozen keeps its
 * connections open, so after a few seconds of silence the page asks whether it still answers.
 */
import { batch, signal } from '@preact/signals'
import type {
  ManagementEvent,
  ManagementEventType,
} from '../../../src/wire/monitoring/management-events.ts'
import { actionsDone, readActions } from './actions.ts'
import { API_ROOT, ask, Refusal, rememberCsrf } from './api.ts'
import {
  clusters,
  edges,
  health,
  now,
  problems,
  removeNodes,
  replaceNodes,
  systems,
  updateNodes,
  updateNumbers,
  updateProblem,
  who,
} from './fabric.ts'

export type Connection =
  | { readonly state: 'connecting' }
  | { readonly state: 'live' }
  /** It does not answer. `since`: its last answer, Unix seconds by its clock. */
  | { readonly state: 'silent'; readonly since: number }
  /** It wants to know who asks. */
  | { readonly state: 'locked'; readonly reason: string }

export const connection = signal<Connection>({ state: 'connecting' })
export const isPaused = signal(false)

const TYPES: readonly ManagementEventType[] = [
  'hello',
  'gap',
  'problem',
  'nodes',
  'nodes_removed',
  'numbers',
  'change',
]
const SILENCE_MS = 5_000
const PROBE_PATIENCE_MS = 3_000
/** How often a silent node is asked again: at first, and after a minute. */
const RETRY_MS = 5_000
const LATER_RETRY_MS = 30_000
const RETRY_LATER_AFTER_MS = 60_000
/** Clusters have no events of their own, and sentences such as "gone for 31 min" grow old. */
const SUMMARY_EVERY_MS = 10_000
/** Nodes with a system that no other had may come. */
const SYSTEMS_EVERY_MS = 60_000
const WAITING_MAX = 5_000

let stream: EventSource | undefined
let lastEventId = ''
let heardAtMs = 0
let silentSinceMs = 0
/** Seconds by which the node's clock is ahead of this machine's. */
let clockAhead = 0
let waiting: ManagementEvent[] = []
let retry: ReturnType<typeof setTimeout> | undefined

export function start(): void {
  void connect()
  setInterval(tick, 1_000)
  setInterval(() => {
    if (isLooking()) void readSummary().catch(noteFailure)
  }, SUMMARY_EVERY_MS)
  setInterval(() => {
    if (isLooking()) void readSystems().catch(noteFailure)
  }, SYSTEMS_EVERY_MS)
  // Whoever has acknowledged a problem sees that at once.
  actionsDone.subscribe((count) => {
    if (count > 0) void readSummary().catch(noteFailure)
  })
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) closeStream()
    else if (connection.value.state !== 'locked') void connect()
  })
}

/** What comes during a pause is applied at its end. */
export function togglePause(): void {
  isPaused.value = !isPaused.value
  if (isPaused.value) return
  const late = waiting
  waiting = []
  tick()
  batch(() => late.forEach(apply))
}

/** Reads everything, then follows the stream from there. */
export async function connect(): Promise<void> {
  closeStream()
  try {
    // Events that come between are applied to what is read here: each carries the whole of what it
    // changes.
    await Promise.all([readWho(), lastEventId === '' ? readAll() : undefined])
    heard()
    if (!document.hidden) openStream()
  } catch (error) {
    noteFailure(error)
  }
}

async function readWho(): Promise<void> {
  const answer = await ask('/whoami')
  clockAhead = answer.observed_at - Date.now() / 1000
  rememberCsrf(answer.csrf_token)
  who.value = answer
  // Nothing else waits for it.
  void readActions().catch(noteFailure)
}

async function readAll(): Promise<void> {
  // Nothing else waits for it.
  void readSystems().catch(noteFailure)
  const [{ columns }] = await Promise.all([
    ask('/nodes?as=columns', { query: { limit: 10_000 } }),
    readSummary(),
  ])
  replaceNodes(columns)
}

async function readSystems(): Promise<void> {
  const answer = await ask('/systems')
  systems.value = answer.systems
}

async function readSummary(): Promise<void> {
  const [topology, wrong] = await Promise.all([
    ask('/topology', { query: { level: 'cluster', limit: 1000 } }),
    ask('/problems', { query: { limit: 1000 } }),
  ])
  heard()
  if (isPaused.value) return
  batch(() => {
    clusters.value = topology.clusters
    edges.value = topology.edges
    health.value = wrong.health
    problems.value = wrong.problems
  })
}

function openStream(): void {
  const query = lastEventId === '' ? '' : `?last_event_id=${encodeURIComponent(lastEventId)}`
  const opened = new EventSource(`${API_ROOT}/events${query}`)
  stream = opened
  for (const type of TYPES) {
    opened.addEventListener(type, ({ data, lastEventId: id }: MessageEvent<string>) => {
      heard()
      // A browser that reconnects by itself gets nothing twice, one that this page reconnects
      // might.
      if (id !== '' && id <= lastEventId) return
      if (id !== '') lastEventId = id
      const event = JSON.parse(data) as ManagementEvent
      if (!isPaused.value) apply(event)
      else if (waiting.push(event) > WAITING_MAX)
        waiting = [{ ...event, type: 'gap', payload: { oldest_event_id: null } }]
    })
  }
  opened.addEventListener('error', () => {
    if (stream !== opened) return
    // The browser tries again by itself, unless the stream was refused: then this page does, but
    // not at once.
    if (opened.readyState !== EventSource.CLOSED) void probe()
    else setTimeout(() => stream === opened && probe(), RETRY_MS)
  })
}

function closeStream(): void {
  stream?.close()
  stream = undefined
}

function apply(event: ManagementEvent): void {
  switch (event.type) {
    case 'gap':
      void readAll().catch(noteFailure)
      return
    case 'problem':
      batch(() => {
        updateProblem(event.payload.problem)
        health.value = event.payload.health
      })
      return
    case 'nodes':
      return updateNodes(event.payload.nodes)
    case 'nodes_removed':
      return removeNodes(event.payload.node_ids)
    case 'numbers':
      return updateNumbers(event.payload.columns)
    default:
      return
  }
}

function heard(): void {
  heardAtMs = performance.now()
  silentSinceMs = 0
  if (connection.value.state !== 'live') connection.value = { state: 'live' }
}

function isLooking(): boolean {
  return !document.hidden && connection.value.state === 'live'
}

function tick(): void {
  if (!isPaused.value) now.value = Date.now() / 1000 + clockAhead
  if (isLooking() && performance.now() - heardAtMs > SILENCE_MS) void probe()
}

let probing = false

/** Whether the node still answers; if it does, the stream may have to be opened again. */
async function probe(): Promise<void> {
  if (probing) return
  probing = true
  try {
    await ask('/whoami', { patienceMs: PROBE_PATIENCE_MS })
    const wasSilent = connection.value.state === 'silent'
    heard()
    if (
      !document.hidden &&
      (wasSilent || stream === undefined || stream.readyState === EventSource.CLOSED)
    ) {
      closeStream()
      openStream()
    }
  } catch (error) {
    noteFailure(error)
  } finally {
    probing = false
  }
}

function noteFailure(error: unknown): void {
  if (error instanceof Refusal && (error.status === 401 || error.status === 403)) {
    closeStream()
    connection.value = { state: 'locked', reason: error.message }
    return
  }
  // It answered: only this question failed.
  if (error instanceof Refusal) return
  if (silentSinceMs === 0) {
    silentSinceMs = performance.now()
    const since = heardAtMs === 0 ? now.value : now.value - (silentSinceMs - heardAtMs) / 1_000
    connection.value = { state: 'silent', since }
  }
  if (retry !== undefined) return
  const isLater = performance.now() - silentSinceMs > RETRY_LATER_AFTER_MS
  retry = setTimeout(
    () => {
      retry = undefined
      // What was never read whole is read whole now.
      void (lastEventId === '' ? connect() : probe())
    },
    isLater ? LATER_RETRY_MS : RETRY_MS,
  )
}

/**
 * Keeps the dashboard's copy of the fabric up to date. It loads everything once, and then follows
 * one event stream per window.
 *
 * A hidden window closes its stream, because browsers limit the connections per host, and later
 * resumes where it left off. While the dashboard is paused, events are buffered, and they are
 * applied when the user clicks "Go on". A frozen node keeps its connections open, so after a few
 * seconds of silence the dashboard checks whether the node still responds.
 */
import { batch, signal } from '@preact/signals'
import type {
  ManagementEvent,
  ManagementEventType,
} from '../../../src/core/wire/monitoring/management-events.ts'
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
  /**
   * The node does not respond. `since` is the time of its last response, in Unix seconds on the
   * node's clock.
   */
  | { readonly state: 'silent'; readonly since: number }
  /** The node requires the user to sign in. */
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
const PROBE_TIMEOUT_MS = 3_000
/**
 * The interval for retrying a node that does not respond. After a minute, the longer interval below
 * is used.
 */
const RETRY_MS = 5_000
const LATER_RETRY_MS = 30_000
const RETRY_LATER_AFTER_MS = 60_000
/**
 * The summary is polled because there are no events for clusters, and because texts such as "gone
 * for 31 min" become stale.
 */
const SUMMARY_EVERY_MS = 10_000
/** The list of systems is polled because a node with a new kind of system may join. */
const SYSTEMS_EVERY_MS = 60_000
const WAITING_MAX = 5_000

let stream: EventSource | undefined
let lastEventId = ''
let heardAtMs = 0
let silentSinceMs = 0
/** The number of seconds by which the node's clock is ahead of the browser's clock. */
let clockAhead = 0
let waiting: ManagementEvent[] = []
let retry: ReturnType<typeof setTimeout> | undefined

export function start(): void {
  void connect()
  setInterval(tick, 1_000)
  setInterval(() => {
    if (isVisibleAndLive()) void readSummary().catch(noteFailure)
  }, SUMMARY_EVERY_MS)
  setInterval(() => {
    if (isVisibleAndLive()) void readSystems().catch(noteFailure)
  }, SYSTEMS_EVERY_MS)
  // Reload after each action, so that a user who acknowledges a problem sees the change
  // immediately.
  actionsDone.subscribe((count) => {
    if (count > 0) void readSummary().catch(noteFailure)
  })
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) closeStream()
    else if (connection.value.state !== 'locked') void connect()
  })
}

/** Pauses or resumes live updates. Events that arrive during the pause are applied on resume. */
export function togglePause(): void {
  isPaused.value = !isPaused.value
  if (isPaused.value) return
  const late = waiting
  waiting = []
  tick()
  batch(() => late.forEach(apply))
}

/** Loads the full state, then follows the event stream from that point. */
export async function connect(): Promise<void> {
  closeStream()
  try {
    // Events that occur in the meantime can safely be applied on top of this data, because each
    // event carries the complete new state of what it changes.
    await Promise.all([readWho(), lastEventId === '' ? readAll() : undefined])
    markLive()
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
  // This runs in the background, because nothing else depends on it.
  void readActions().catch(noteFailure)
}

async function readAll(): Promise<void> {
  // This runs in the background, because nothing else depends on it.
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
  markLive()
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
      markLive()
      // Skip duplicate events. The browser's automatic reconnect never repeats an event, but a
      // reconnect made by the dashboard might.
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
    // The browser reconnects automatically unless the stream was refused. In that case the
    // dashboard retries, after a delay.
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

function markLive(): void {
  heardAtMs = performance.now()
  silentSinceMs = 0
  if (connection.value.state !== 'live') connection.value = { state: 'live' }
}

function isVisibleAndLive(): boolean {
  return !document.hidden && connection.value.state === 'live'
}

function tick(): void {
  if (!isPaused.value) now.value = Date.now() / 1000 + clockAhead
  if (isVisibleAndLive() && performance.now() - heardAtMs > SILENCE_MS) void probe()
}

let probing = false

/** Checks whether the node still responds, and if so, reopens the stream when necessary. */
async function probe(): Promise<void> {
  if (probing) return
  probing = true
  try {
    await ask('/whoami', { patienceMs: PROBE_TIMEOUT_MS })
    const wasSilent = connection.value.state === 'silent'
    markLive()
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
  // The node responded, so the connection is fine and only this request failed.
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
      // If no event has been received yet, the initial load may not have completed, so load
      // everything again.
      void (lastEventId === '' ? connect() : probe())
    },
    isLater ? LATER_RETRY_MS : RETRY_MS,
  )
}

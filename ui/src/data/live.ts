/**
 * Keeps the dashboard connected to its node. It loads everything, and then follows one event stream
 * per window. Whenever a stream begins, it loads everything again. It never resumes a stream,
 * because the node does not repeat the events with metrics.
 *
 * A hidden window closes its stream, because browsers limit the connections per host. A frozen node
 * keeps its connections open, so after a few seconds of silence the dashboard checks whether the
 * node still responds.
 */
import { signal } from '@preact/signals'
import type {
  ManagementEvent,
  ManagementEventType,
} from '../../../src/core/wire/monitoring/management-events.ts'
import { actionsDone, readActions } from './actions.ts'
import { API_ROOT, ask, Refusal, rememberCsrf, Silence } from './api.ts'
import { now, systems, who } from './fabric.ts'
import { catchUp, isPaused, receive, refresh, reload, resume } from './updates.ts'

export type Connection =
  /** `refusal` is the node's message if it has refused the latest attempt. */
  | { readonly state: 'connecting'; readonly refusal?: string }
  | { readonly state: 'live' }
  /**
   * The node does not respond. `since` is the time of its last response, in Unix seconds on the
   * node's clock.
   */
  | { readonly state: 'silent'; readonly since: number }
  /** The node requires the user to sign in. */
  | { readonly state: 'locked'; readonly reason: string }

export const connection = signal<Connection>({ state: 'connecting' })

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
/** How long a window polls after it has given up its stream to free a connection. */
const WITHOUT_STREAM_MS = 60_000

let stream: EventSource | undefined
/** A stream that has failed is not opened again before this time. */
let reopenAtMs = 0
let eventAtMs = Number.NEGATIVE_INFINITY
let heardAtMs = 0
let failingSinceMs: number | undefined
/** The number of seconds by which the node's clock is ahead of the browser's clock. */
let clockAhead = 0
let retry: ReturnType<typeof setTimeout> | undefined

export function start(): void {
  void connect()
  setInterval(tick, 1_000)
  setInterval(() => {
    // The node may refuse the stream, or a proxy may hold it back. Then the nodes are polled too.
    const read = isStreaming() ? refresh : reload
    if (isVisibleAndLive()) void read().catch(noteReadFailure)
  }, SUMMARY_EVERY_MS)
  setInterval(() => {
    if (isVisibleAndLive()) void readSystems().catch(noteReadFailure)
  }, SYSTEMS_EVERY_MS)
  // Reload after each action, so that a user who acknowledges a problem sees the change
  // immediately.
  actionsDone.subscribe((count) => {
    if (count > 0) void refresh().catch(noteReadFailure)
  })
  document.addEventListener('visibilitychange', () => {
    if (document.hidden) closeStream()
    else if (connection.value.state !== 'locked') void connect()
  })
}

/** Pauses or resumes live updates. Events that arrive during the pause are applied on resume. */
export function togglePause(): void {
  if (!isPaused.value) {
    isPaused.value = true
    return
  }
  void resume().catch(noteReadFailure)
  tick()
}

/** Reads what is stale, so that the page need not wait for the stream, and opens the stream. */
export async function connect(): Promise<void> {
  closeStream()
  // This runs in the background, because nothing else depends on it.
  void readSystems().catch(noteReadFailure)
  try {
    const read = catchUp().catch((error: unknown) => {
      if (error instanceof Refusal && error.isAboutAccess) throw error
    })
    await Promise.all([readWho(), read])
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
  void readActions().catch(noteReadFailure)
}

async function readSystems(): Promise<void> {
  const answer = await ask('/systems')
  systems.value = answer.systems
}

function openStream(): void {
  closeStream()
  const opened = new EventSource(`${API_ROOT}/events`)
  stream = opened
  for (const type of TYPES) {
    opened.addEventListener(type, ({ data }: MessageEvent<string>) => {
      markLive()
      eventAtMs = heardAtMs
      if (type === 'hello' || type === 'gap') void reload().catch(noteReadFailure)
      else receive(JSON.parse(data) as ManagementEvent)
    })
  }
  opened.addEventListener('error', () => {
    // Otherwise the browser would resume the stream.
    closeStream()
    reopenAtMs = performance.now() + RETRY_MS
    void probe()
  })
}

function closeStream(): void {
  stream?.close()
  stream = undefined
}

function isStreaming(): boolean {
  return stream !== undefined && performance.now() - eventAtMs < SUMMARY_EVERY_MS
}

function markLive(): void {
  heardAtMs = performance.now()
  failingSinceMs = undefined
  if (connection.value.state !== 'live') connection.value = { state: 'live' }
}

function isVisibleAndLive(): boolean {
  return !document.hidden && connection.value.state === 'live'
}

/** Returns the present time on the node's clock, in Unix seconds. */
function nodeTime(): number {
  return Date.now() / 1000 + clockAhead
}

function tick(): void {
  if (!isPaused.value) now.value = nodeTime()
  if (!isVisibleAndLive()) return
  if (performance.now() - heardAtMs > SILENCE_MS) void probe()
  if (stream === undefined && performance.now() >= reopenAtMs) openStream()
}

let probing = false

/** Checks whether the node still responds, and opens a new stream if it had been silent. */
async function probe(): Promise<void> {
  if (probing) return
  probing = true
  try {
    await ask('/whoami', { patienceMs: PROBE_TIMEOUT_MS })
    const wasSilent = connection.value.state === 'silent'
    markLive()
    if (wasSilent && !document.hidden) openStream()
  } catch (error) {
    noteFailure(error)
  } finally {
    probing = false
  }
}

/** One request that gets no answer does not prove that the node is silent, so this checks that. */
function noteReadFailure(error: unknown): void {
  if (error instanceof Refusal && error.isAboutAccess) noteFailure(error)
  if (!(error instanceof Silence)) return
  // A browser opens six connections to a host, and the streams of six windows take them all.
  if (error.isTimeout && isStreaming()) {
    closeStream()
    reopenAtMs = performance.now() + WITHOUT_STREAM_MS
  }
  if (connection.value.state === 'live') void probe()
}

function noteFailure(error: unknown): void {
  if (error instanceof Refusal && error.isAboutAccess) {
    closeStream()
    connection.value = { state: 'locked', reason: error.message }
    return
  }
  if (error instanceof Refusal) {
    // The node responded, so only this request failed.
    heardAtMs = performance.now()
    if (connection.value.state === 'live') return
    connection.value = { state: 'connecting', refusal: error.message }
  } else if (connection.value.state !== 'silent') {
    const since = nodeTime() - (heardAtMs === 0 ? 0 : (performance.now() - heardAtMs) / 1_000)
    connection.value = { state: 'silent', since }
  }
  failingSinceMs ??= performance.now()
  if (retry !== undefined) return
  const isLater = performance.now() - failingSinceMs > RETRY_LATER_AFTER_MS
  retry = setTimeout(
    () => {
      retry = undefined
      void (stream === undefined ? connect() : probe())
    },
    isLater ? LATER_RETRY_MS : RETRY_MS,
  )
}

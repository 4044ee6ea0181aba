/**
 * `GET /mgmt/v1/events` streams management events as server-sent events.
 *
 * A client that reconnects sends the id of the last event it received, and gets all events since
 * then. If some of them are no longer available, it gets a `gap` event and must reload its state. A
 * client that reads too slowly also gets a `gap`: its backlog is dropped to protect the node's
 * memory. Each event is serialized once, however many clients receive it.
 */
import type { ServerResponse } from 'node:http'
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { ManagementEvent } from '../../../core/wire/index.ts'
import type { EventViews } from './views.ts'

/** Selects the events for a client. An empty list matches everything. */
export interface EventFilter {
  readonly types: readonly string[]
  /** The event types that the client is not allowed to see. */
  readonly hidden: readonly string[]
  readonly clusters: readonly string[]
  readonly nodes: readonly string[]
  /**
   * Returns false once the client's token or session has ended. If it is absent, the client is
   * always allowed.
   */
  readonly isAllowed?: (() => boolean) | undefined
}

export type EventStream = ReturnType<typeof createEventStream>

/** The maximum number of events that are buffered for a slow client. */
const BUFFERED_EVENTS_MAX = 1_000
const HEARTBEAT_MS = 15_000
/** How long a browser waits before it reconnects. */
const RETRY_MS = 2_000

interface Reader {
  readonly response: ServerResponse
  readonly filter: EventFilter
  /**
   * The events buffered until the connection drains, or undefined while the connection is writable.
   */
  waiting: string[] | undefined
  hasGap: boolean
}

export function createEventStream({ clock, random, timers }: Env, events: EventViews) {
  const readers = new Set<Reader>()
  let stops: readonly Cancel[] = []

  function write(reader: Reader, text: string): void {
    if (reader.waiting === undefined) {
      if (!reader.response.write(text)) reader.waiting = []
    } else if (!reader.hasGap && reader.waiting.push(text) > BUFFERED_EVENTS_MAX) {
      reader.waiting = []
      reader.hasGap = true
    }
  }

  function takesMore(reader: Reader): void {
    const waiting = reader.hasGap ? [gap()] : (reader.waiting ?? [])
    reader.waiting = undefined
    reader.hasGap = false
    for (const text of waiting) write(reader, text)
  }

  function spread(event: ManagementEvent): void {
    const wanting = [...readers].filter(({ filter }) => isWanted(event, filter))
    if (wanting.length === 0) return
    const text = frameOf(event)
    for (const reader of wanting) write(reader, text)
  }

  const notice = (type: 'gap' | 'hello'): string =>
    frameOf({
      event_id: random.ulid(),
      type,
      timestamp: clock.wall(),
      cluster_id: null,
      node_id: null,
      payload: { oldest_event_id: events.oldestId },
    })
  const gap = (): string => notice('gap')

  function follow(): void {
    stops = [
      events.observe(spread),
      timers.every(HEARTBEAT_MS, () => {
        for (const reader of readers) {
          if (reader.filter.isAllowed?.() === false) reader.response.destroy()
          else if (reader.waiting === undefined) write(reader, ':\n\n')
        }
      }),
    ]
  }

  return {
    /**
     * Streams events to a client until it disconnects.
     * @param after The id of the last event that the client received, or undefined for a new
     *   client.
     * @param closed Called once when the client has disconnected.
     */
    open(
      response: ServerResponse,
      filter: EventFilter,
      after: string | undefined,
      closed: () => void,
    ) {
      const reader: Reader = { response, filter, waiting: undefined, hasGap: false }
      response.writeHead(200, {
        'Content-Type': 'text/event-stream; charset=utf-8',
        'Cache-Control': 'no-store',
        // A buffering proxy would delay the events.
        'X-Accel-Buffering': 'no',
        'X-Content-Type-Options': 'nosniff',
      })
      const missed = after === undefined ? undefined : events.after(after)
      write(reader, `retry: ${RETRY_MS}\n\n`)
      if (missed === undefined) write(reader, notice(after === undefined ? 'hello' : 'gap'))
      else for (const event of missed) if (isWanted(event, filter)) write(reader, frameOf(event))
      // Register the client in the same tick as the replay, so that no event can fall in between.
      readers.add(reader)
      if (readers.size === 1) follow()
      response.on('drain', () => takesMore(reader))
      response.once('close', () => {
        readers.delete(reader)
        if (readers.size === 0) for (const stop of stops) stop()
        closed()
      })
    },
    /** Closes all streams. */
    close() {
      for (const { response } of readers) response.destroy()
    },
  }
}

function isWanted(
  { cluster_id: cluster, node_id: node, type }: ManagementEvent,
  { clusters, hidden, isAllowed, nodes, types }: EventFilter,
): boolean {
  return (
    !hidden.includes(type) &&
    (types.length === 0 || types.includes(type)) &&
    (clusters.length === 0 || (cluster !== null && clusters.includes(cluster))) &&
    (nodes.length === 0 || (node !== null && nodes.includes(node))) &&
    isAllowed?.() !== false
  )
}

function frameOf(event: ManagementEvent): string {
  return `id: ${event.event_id}\nevent: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`
}

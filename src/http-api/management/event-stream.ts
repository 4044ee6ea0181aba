/**
 * `GET /mgmt/v1/events`: what happens, as server-sent events.
 *
 * A reader that was away names the last event it has, and gets those since; where some are lost it
 * gets a `gap`, and reads everything anew. So does one that reads too slowly: what it has not taken
 * is dropped, and the node's memory is safe. Each event is written as text once, however many read.
 */
import type { ServerResponse } from 'node:http'
import type { Cancel, Env } from '../../base/index.ts'
import type { ManagementEvent } from '../../wire/index.ts'
import type { EventViews } from './views.ts'

/** Empty lists let everything through. */
export interface EventFilter {
  readonly types: readonly string[]
  /** Types that the reader may not see. */
  readonly hidden: readonly string[]
  readonly clusters: readonly string[]
  readonly nodes: readonly string[]
  /** False once the token of the reader is not accepted any more. Default: it always is. */
  readonly isAllowed?: (() => boolean) | undefined
}

export type EventStream = ReturnType<typeof createEventStream>

/** Events that wait for a reader that does not take them. */
const WAITING_MAX = 1_000
const HEARTBEAT_MS = 15_000
/** After which a browser that lost its connection comes back. */
const RETRY_MS = 2_000

interface Reader {
  readonly response: ServerResponse
  readonly filter: EventFilter
  /** Texts that wait until the connection takes more; undefined: it takes some now. */
  waiting: string[] | undefined
  hasGap: boolean
}

export function createEventStream({ clock, random, timers }: Env, events: EventViews) {
  const readers = new Set<Reader>()
  let stops: readonly Cancel[] = []

  function write(reader: Reader, text: string): void {
    if (reader.waiting === undefined) {
      if (!reader.response.write(text)) reader.waiting = []
    } else if (!reader.hasGap && reader.waiting.push(text) > WAITING_MAX) {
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
     * Serves a reader until it is gone.
     * @param after the last event it has; undefined: it begins
     * @param closed called once when it has gone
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
        // Proxies that collect answers would hold events back.
        'X-Accel-Buffering': 'no',
        'X-Content-Type-Options': 'nosniff',
      })
      const missed = after === undefined ? undefined : events.after(after)
      write(reader, `retry: ${RETRY_MS}\n\n`)
      if (missed === undefined) write(reader, notice(after === undefined ? 'hello' : 'gap'))
      else for (const event of missed) if (isWanted(event, filter)) write(reader, frameOf(event))
      // In the same turn as it was asked what was missed: nothing comes between.
      readers.add(reader)
      if (readers.size === 1) follow()
      response.on('drain', () => takesMore(reader))
      response.once('close', () => {
        readers.delete(reader)
        if (readers.size === 0) for (const stop of stops) stop()
        closed()
      })
    },
    /** Ends all. */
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

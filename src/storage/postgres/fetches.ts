/**
 * Fetches messages for consumers. A node skips the rows that another node is fetching (`SKIP
 * LOCKED`), so no node waits for another. Consumers that ask at the same time share one statement.
 *
 * The messages of an order key are delivered one at a time. If two nodes begin two of them at the
 * same moment, the index `message_turn` refuses the second, and that node fetches again.
 */

import type { Acknowledgements } from './acknowledgements.ts'
import type { Cursors } from './cursors.ts'
import { gathered, isOfOneCall } from './gather.ts'
import { LostFetches } from './lost-fetches.ts'
import type { Query } from './query.ts'
import type { SharedRequest, SharedTakes } from './shared-queue-store.ts'
import type { Statement } from './statement.ts'
import {
  type Fetch,
  type Fetched,
  fetchAtRate,
  fetchCancelling,
  fetchFairly,
  fetchKeyedAtRate,
  fetchKeyedMessages,
  fetchMessages,
  settleAndFetch,
} from './statements/fetch.ts'

/** The most messages that one statement fetches. */
const FETCHED_MAX = 1_000
/** Other nodes may begin the same keys again and again. */
const TRIES = 5

interface Batch {
  readonly found: readonly Fetched[]
  readonly mark: string
}

export type Fetches = ReturnType<typeof createFetches>

/** @param owner this run of this node */
export function createFetches(
  query: Query,
  owner: string,
  cursors: Cursors,
  acknowledgements: Acknowledgements,
) {
  /** The function that batches the requests of each queue. */
  const lines = new Map<number, (request: SharedRequest) => Promise<SharedTakes>>()
  /** Queues in which messages had a key. */
  const keyed = new Set<number>()
  const lost = new LostFetches()

  async function rows(
    queue: number,
    request: SharedRequest,
    consumers: readonly string[] | number,
  ): Promise<Batch> {
    const { keyLimits, lifetimeSeconds, perSecond, topics } = request
    const isPushed = typeof consumers === 'number'
    const parameters = {
      queue,
      spans: cursors.spansOf(queue),
      max: isPushed ? consumers : consumers.length,
      consumers: isPushed ? null : consumers,
      topics: topics?.map(topicExpression) ?? null,
      lifetimeSeconds,
      owner,
      perSecond,
      keyPerSecond: keyLimits?.perSecond,
      keyInFlight: keyLimits?.inFlight,
    }
    for (let tries = 0; tries < TRIES; tries++) {
      try {
        const fetch = statementFor(request, keyed.has(queue))
        return await lost.marking(async (mark) => {
          const found = await runWith(query, acknowledgements, fetch, { ...parameters, mark })
          if (found.some(({ hasKey }) => hasKey)) keyed.add(queue)
          return { found, mark }
        })
      } catch (error) {
        if ((error as { readonly constraint?: unknown }).constraint !== 'message_turn') throw error
      }
    }
    return { found: [], mark: '' }
  }

  function lineOf(queue: number): (request: SharedRequest) => Promise<SharedTakes> {
    const known = lines.get(queue)
    if (known !== undefined) return known
    const line = gathered<SharedRequest, SharedTakes>({
      weightMax: FETCHED_MAX,
      weightOf: ({ max }) => max,
      async run(requests) {
        const [first] = requests as [SharedRequest]
        const batch = await rows(
          queue,
          first,
          requests.flatMap(({ consumer = '', max }) => new Array<string>(max).fill(consumer)),
        )
        let end = 0
        return requests.map(({ max }) => {
          const start = end
          end += max
          return partOf(batch, start, end)
        })
      },
    })
    lines.set(queue, line)
    return line
  }

  return {
    lost,
    async fetch(queue: number, request: SharedRequest): Promise<SharedTakes> {
      const { consumer, max, onlyCancelling } = request
      if (consumer !== undefined && onlyCancelling !== true) return lineOf(queue)(request)
      const consumers = consumer === undefined ? max : new Array<string>(max).fill(consumer)
      return partOf(await rows(queue, request, consumers), 0, max)
    },
    /** Forgets all queues but these. */
    retain(queues: ReadonlySet<number>): void {
      for (const queue of lines.keys()) if (!queues.has(queue)) lines.delete(queue)
      for (const queue of keyed) if (!queues.has(queue)) keyed.delete(queue)
    },
  }
}

/**
 * Only the plain fetch takes acknowledgements along. It cannot see their effect, which the others
 * need in order to pass a key on.
 */
async function runWith(
  query: Query,
  acknowledgements: Acknowledgements,
  fetch: Statement<Fetch, Fetched>,
  parameters: Fetch,
): Promise<Fetched[]> {
  let found: Fetched[] = []
  const together =
    fetch === fetchMessages &&
    acknowledgements.takeAlong(async (settling, claims) => {
      found = await settleAndFetch[settling](query, { ...parameters, ...claims })
      return JSON.parse((found.shift() as Fetched).body)
    })
  if (!together) return fetch(query, parameters)
  try {
    await together
    return found
  } catch (error) {
    if (!isOfOneCall(error)) throw error
    // The server may have rejected an acknowledgement, which must not fail the fetch.
    return fetch(query, parameters)
  }
}

function statementFor(
  { keyLimits, onlyCancelling, perSecond }: SharedRequest,
  hasKeys: boolean,
): Statement<Fetch, Fetched> {
  if (onlyCancelling === true) return fetchCancelling
  if (keyLimits !== undefined) return fetchFairly
  if (perSecond !== null) return hasKeys ? fetchKeyedAtRate : fetchAtRate
  return hasKeys ? fetchKeyedMessages : fetchMessages
}

/** Returns the part of a batch that belongs to one request. */
function partOf({ found, mark }: Batch, start: number, end: number): SharedTakes {
  const messages = found.slice(start, end).filter(({ place }) => place !== null)
  return { messages, mark, waitSeconds: found[0]?.wait ?? 0 }
}

/**
 * A pattern of topics as a regular expression over topics with a dot at the end; `matchesTopicGlob`
 * says what patterns mean.
 */
function topicExpression(pattern: string): string {
  const exactly = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`)
  if (!pattern.includes('.') && pattern !== '#')
    return String.raw`^${pattern.split(/[*#]/).map(exactly).join('[^.]*')}\.$`
  const words = pattern.split('.').map((word) => {
    if (word === '#') return String.raw`([^.]*\.)*`
    return word === '*' ? String.raw`[^.]*\.` : String.raw`${exactly(word)}\.`
  })
  return `^${words.join('')}$`
}

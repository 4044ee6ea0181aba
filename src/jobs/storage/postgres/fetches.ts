/**
 * Fetches messages for consumers. A node skips the rows that another node is fetching (`SKIP
 * LOCKED`), so no node waits for another. Consumers that ask at the same time share one statement.
 *
 * The messages of an order key are delivered one at a time. If two nodes begin two of them at the
 * same moment, the index `message_turn` refuses the second, and that node fetches again.
 */

import { randomBytes } from 'node:crypto'
import { afterMicrotasks } from '../../../core/storage/after-microtasks.ts'
import { isOfOneCall } from '../../../core/storage/errors.ts'
import { gathered } from '../../../core/storage/postgres/gather.ts'
import { wasRolledBack } from '../../../core/storage/postgres/postgres-error.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import type { Statement } from '../../../core/storage/postgres/statement.ts'
import type { AcknowledgementBatches } from './acknowledgements.ts'
import type { Cursors } from './cursors.ts'
import { type InsertingFetch, insertFairly, insertPlainly } from './inserting-fetches.ts'
import { type MessageOffer, Offers } from './offers.ts'
import type {
  PostgresAdded,
  PostgresMessage,
  PostgresRequest,
  PostgresTakes,
} from './queue-store-types.ts'
import type { ClaimColumns, Settling } from './statements/acknowledge.ts'
import {
  type Fetch,
  type Fetched,
  fetchAtRate,
  fetchCancelling,
  fetchFairly,
  fetchMessages,
  settleAndFetch,
} from './statements/fetch.ts'
import type { Wakes } from './wakes.ts'

/** The most messages that one statement fetches. */
const FETCHED_MAX = 1_000
/** A fetch is repeated if another node has begun the same key, or if it only parked messages. */
const TRIES = 10
/** After that many tries, a consumer that is still waiting is served again after this pause. */
const RETRY_SECONDS = 0.01

/**
 * Behind a backlog, a fetch of this many messages takes the acknowledgements along only if it also
 * inserts. Otherwise they run beside it on another connection, so the consumer need not wait for
 * their deletes. That costs a second commit. The threshold is an estimate of when it pays off.
 */
const OVERLAPPED_MIN = 16

interface Batch {
  readonly found: readonly Fetched[]
  readonly token: string
  readonly waitSeconds: number
}

/** The requests of the consumers of one queue, and the new messages that may join them. */
interface Line {
  fetch(request: PostgresRequest): Promise<PostgresTakes>
  readonly offers: Offers
}

export interface FetchesDeps {
  readonly query: Query
  readonly wakes: Pick<Wakes, 'mayKeep' | 'shares'>
  /** The id of this run of this node. */
  readonly owner: string
  readonly cursors: Cursors
  readonly acknowledgements: AcknowledgementBatches
  /** Adds a message as a waiting one. */
  insert(queue: number, message: PostgresMessage): Promise<PostgresAdded>
}

export class Fetches {
  readonly lost = new LostFetches()
  readonly #deps: FetchesDeps
  readonly #lines = new Map<number, Line>()
  /** Queues in which messages had a key. */
  readonly #keyed = new Set<number>()

  constructor(deps: FetchesDeps) {
    this.#deps = deps
  }

  async fetch(queue: number, request: PostgresRequest): Promise<PostgresTakes> {
    const { consumer, max, onlyCancelling } = request
    if (consumer !== undefined && onlyCancelling !== true) {
      const { fetch, offers } = this.#lineOf(queue)
      return offers.during(fetch(request))
    }
    const consumers = consumer === undefined ? max : new Array<string>(max).fill(consumer)
    return partOf(await this.#run(queue, request, consumers), 0, max)
  }

  /** Whether a fetch of this node may insert a new message of this queue as delivered. */
  takesOffers(queue: number): boolean {
    const { offers } = this.#lineOf(queue)
    return offers.isOpen && !this.#keyed.has(queue) && this.#deps.wakes.mayKeep(queue)
  }

  /** Adds a message. See offers.ts for one that is offered. */
  add(queue: number, message: PostgresMessage, isOffered: boolean): Promise<PostgresAdded> {
    return this.#lineOf(queue).offers.add(message, isOffered)
  }

  /** Forgets all queues but these. */
  retain(queues: ReadonlySet<number>): void {
    for (const queue of this.#lines.keys()) if (!queues.has(queue)) this.#lines.delete(queue)
    for (const queue of this.#keyed) if (!queues.has(queue)) this.#keyed.delete(queue)
  }

  #lineOf(queue: number): Line {
    const known = this.#lines.get(queue)
    if (known !== undefined) return known
    const offers = new Offers((message) => this.#deps.insert(queue, message))
    const fetch = gathered<PostgresRequest, PostgresTakes>({
      weightMax: FETCHED_MAX,
      weightOf: ({ max }) => max,
      defer: afterMicrotasks,
      run: async (requests) => {
        const consumers = requests.flatMap(({ consumer = '', max }) =>
          new Array<string>(max).fill(consumer),
        )
        const batch = await this.#run(queue, requests[0] as PostgresRequest, consumers, offers)
        let end = 0
        return requests.map(({ max }) => {
          const start = end
          end += max
          return partOf(batch, start, end)
        })
      },
    })
    this.#lines.set(queue, { fetch, offers })
    return { fetch, offers }
  }

  /** @param consumers The consumer of each message, or only their number for subscribers. */
  async #run(
    queue: number,
    request: PostgresRequest,
    consumers: readonly string[] | number,
    offers?: Offers,
  ): Promise<Batch> {
    const { cursors, owner, wakes } = this.#deps
    const { keyLimits, lifetimeSeconds, perSecond, topics } = request
    const isPushed = typeof consumers === 'number'
    const parameters = {
      queue,
      spans: cursors.spansOf(queue),
      max: isPushed ? consumers : consumers.length,
      consumers: isPushed ? null : consumersFor(request, consumers),
      topics: topics?.map(topicExpression) ?? null,
      lifetimeSeconds,
      owner,
      perSecond,
      keyPerSecond: keyLimits?.perSecond,
      keyInFlight: keyLimits?.inFlight,
    }
    for (let tries = 0; tries < TRIES; tries++) {
      try {
        const fetch = statementFor(request)
        const batch = await this.lost.withToken(async (token) => {
          const found = await this.#fetchOnce(fetch, { ...parameters, token }, offers)
          if (found.some(({ hasKey }) => hasKey)) this.#keyed.add(queue)
          if (typeof found[0]?.place === 'number') wakes.shares.delivered(queue, found.length)
          return { found, token, waitSeconds: found[0]?.wait ?? 0 }
        })
        if (!hasGivenUp(batch)) return batch
      } catch (error) {
        if ((error as { readonly constraint?: unknown }).constraint !== 'message_turn') throw error
      }
    }
    return { found: [], token: '', waitSeconds: RETRY_SECONDS }
  }

  /** Inserts the offered messages too, if there are any and the statement can take them along. */
  async #fetchOnce(
    fetch: Statement<Fetch, Fetched>,
    parameters: Fetch,
    offers: Offers | undefined,
  ): Promise<Fetched[]> {
    const { query } = this.#deps
    const isFair = fetch === fetchFairly
    if (this.#keyed.has(parameters.queue) || !(isFair || fetch === fetchMessages))
      return fetch(query, parameters)
    const taken = offers?.take(parameters.max, { isFair }) ?? []
    if (offers !== undefined && taken.length > 0) {
      const found = await this.#fetchAndInsert(parameters, offers, taken, { isFair })
      if (found !== undefined) return found
    }
    const isAlone = isFair || (offers?.hasBacklog === true && parameters.max >= OVERLAPPED_MIN)
    const found = await (isAlone ? fetch(query, parameters) : this.#fetchPlainly(parameters))
    // The fair fetch of events sees only those with a flow, so a short one proves nothing.
    const isOfFlows = isFair && offers?.areFair !== true
    if (!isOfFlows) offers?.fetched(countOf(found), parameters.max)
    return found
  }

  /** Resolves with undefined if the server has rejected the statement. */
  async #fetchAndInsert(
    parameters: Fetch,
    offers: Offers,
    taken: readonly MessageOffer[],
    { isFair }: { readonly isFair: boolean },
  ): Promise<Fetched[] | undefined> {
    try {
      const outcome = await (isFair
        ? insertFairly(this.#deps.query, parameters, taken)
        : this.#insertPlainly(parameters, taken))
      // Limits may hold many keys back, and senders should not wait for a search of them all.
      if (isFair && outcome.delivered?.length === 0) offers.pause()
      return await answerOffers(offers, taken, parameters.max, outcome)
    } catch (error) {
      if (!wasRolledBack(error)) {
        offers.fail(taken, error)
        throw error
      }
      // The server may have rejected a message, which must not fail the fetch. Other nodes may
      // also keep a fair queue locked for longer than senders should wait.
      if (isFair) offers.pause()
      offers.giveBack(taken)
      return undefined
    }
  }

  /**
   * Only the plain fetch takes acknowledgements along. It cannot see their effect, which the others
   * need in order to pass a key on.
   */
  #fetchPlainly(parameters: Fetch): Promise<Fetched[]> {
    const { query } = this.#deps
    return this.#withAcknowledgements(
      (settling, claims) => settleAndFetch[settling](query, { ...parameters, ...claims }),
      () => fetchMessages(query, parameters),
    )
  }

  #insertPlainly(parameters: Fetch, taken: readonly MessageOffer[]): Promise<InsertingFetch> {
    const { query } = this.#deps
    return insertPlainly(parameters, taken, (statements, all) =>
      this.#withAcknowledgements(
        (settling, claims) => statements[settling](query, { ...all, ...claims }),
        () => statements.alone(query, all),
      ),
    )
  }

  /** Runs `together` if acknowledgements are waiting, and `alone` if not. */
  async #withAcknowledgements(
    together: (settling: Settling, claims: ClaimColumns) => Promise<Fetched[]>,
    alone: () => Promise<Fetched[]>,
  ): Promise<Fetched[]> {
    let found: Fetched[] = []
    const settled = this.#deps.acknowledgements.takeAlong(async (settling, claims) => {
      found = await together(settling, claims)
      return (found.shift() as Fetched).body
    })
    if (settled === undefined) return alone()
    try {
      await settled
      return found
    } catch (error) {
      if (!isOfOneCall(error)) throw error
      // The server may have rejected an acknowledgement, which must not fail the fetch.
      return alone()
    }
  }
}

/** A single consumer is named only once, except to the function that serves a fair queue. */
function consumersFor({ keyLimits }: PostgresRequest, all: readonly string[]): readonly string[] {
  const isSingle = keyLimits === undefined && all.every((consumer) => consumer === all[0])
  return isSingle ? all.slice(0, 1) : all
}

async function answerOffers(
  offers: Offers,
  taken: readonly MessageOffer[],
  max: number,
  { delivered, found }: InsertingFetch,
): Promise<Fetched[]> {
  offers.fetched(countOf(found) - (delivered?.length ?? 0), max)
  if (delivered === undefined) {
    offers.giveBack(taken)
    return found
  }
  offers.stored(taken, delivered)
  // As with an ordinary insert, the senders go on before the handlers begin.
  await new Promise<void>(afterMicrotasks)
  return found
}

function countOf(found: readonly Fetched[]): number {
  return found[0]?.place === null ? 0 : found.length
}

function hasGivenUp({ found: [first] }: Batch): boolean {
  return first?.place === null && first.hasKey === true
}

function statementFor({
  keyLimits,
  onlyCancelling,
  perSecond,
}: PostgresRequest): Statement<Fetch, Fetched> {
  if (onlyCancelling === true) return fetchCancelling
  if (keyLimits !== undefined) return fetchFairly
  return perSecond === null ? fetchMessages : fetchAtRate
}

/** Returns the part of a batch that belongs to one request. */
function partOf({ found, token, waitSeconds }: Batch, start: number, end: number): PostgresTakes {
  const messages = found.slice(start, end).filter(({ place }) => place !== null)
  return { messages, token, waitSeconds }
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

/** A server that has just returned may still run a statement that was sent during its stall. */
const STRAGGLER_MS = 5_000
/** The messages of further failed fetches return at their timeout. */
const LOST_MAX = 10_000

/**
 * A fetch that fails may have taken messages all the same: its answer was lost, or a stalled server
 * ran it after the node had given up. No handler has those messages, so they must neither wait for
 * their timeout nor lose an attempt. Each fetch therefore gives its messages a token, and the node
 * returns those that have the token of a failed one. If their timeout passes first, another node
 * may count the attempt.
 */
class LostFetches {
  /** The token of a fetch is also that of its deliveries, so those of all nodes differ. */
  readonly #prefix = randomBytes(6).toString('base64url')
  #count = 0
  /** Maps each token to the time until which it is sought, once the database has answered. */
  readonly #lost = new Map<string, number | undefined>()

  /** Runs a fetch with a token that no other fetch of this run has. */
  async withToken<T>(fetch: (token: string) => Promise<T>): Promise<T> {
    const token = `${this.#prefix}#${++this.#count}`
    try {
      return await fetch(token)
    } catch (error) {
      if (!wasRolledBack(error) && this.#lost.size < LOST_MAX) this.#lost.set(token, undefined)
      throw error
    }
  }

  /** Passes the tokens of the failed fetches to `giveBack`, if there are any. */
  async recover<T>(giveBack: (tokens: readonly string[]) => Promise<T[]>): Promise<T[]> {
    if (this.#lost.size === 0) return []
    const [tokens, askedMs] = [[...this.#lost], performance.now()]
    const returned = await giveBack(tokens.map(([token]) => token))
    for (const [token, untilMs] of tokens) {
      if (untilMs === undefined) this.#lost.set(token, performance.now() + STRAGGLER_MS)
      else if (untilMs <= askedMs) this.#lost.delete(token)
    }
    return returned
  }
}

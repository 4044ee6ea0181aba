/** Runs the fetches that insert offered messages, and finds out which of those were delivered. */
import type { Query } from '../../../core/storage/postgres/query.ts'
import type { MessageOffer } from './offers.ts'
import { column } from './statements/batches.ts'
import type { Fetch, Fetched } from './statements/fetch.ts'
import {
  fetchAndInsert,
  fetchAndInsertWithIds,
  insertAndFetchFairly,
  type Offered,
} from './statements/fetch-and-insert.ts'
import { columnsOf, contentsOf } from './statements/insert.ts'

export interface InsertingFetch {
  /** The rows that a fetch after the insert would have returned. */
  readonly found: Fetched[]
  /** It is undefined if nothing was inserted, because an id that a sender has chosen is known. */
  readonly delivered: readonly MessageOffer[] | undefined
}

/** The first row describes the insert. */
type Rows = [room: Fetched, ...found: Fetched[]]

/** @param run Chooses the statement that settles the waiting acknowledgements too. */
export async function insertPlainly(
  parameters: Fetch,
  offers: readonly MessageOffer[],
  run: (statements: typeof fetchAndInsert.jobs, all: Fetch & Offered) => Promise<Fetched[]>,
): Promise<InsertingFetch> {
  const inTurn = offers.toSorted((a, b) => b.message.rank - a.message.rank)
  const all = { ...parameters, ...columnsOfOffers(offers), turns: turnsOf(offers, inTurn) }
  const contents = contentsOf(offers.map(({ message }) => message))
  const statements = (all.repeatKey ? fetchAndInsertWithIds : fetchAndInsert)[contents]
  const [room, ...found] = (await run(statements, all)) as Rows
  const delivered = room.attempt < 0 ? undefined : inTurn.slice(0, room.attempt)
  for (const { message } of delivered ?? []) {
    const place = found.length + 1
    const { body } = message
    found.push({ place, attempt: 1, body, hasKey: false, wait: 0, insertedAt: room.wait })
  }
  const hasGivenUp = found.length === 0 && room.hasKey
  return { found: hasGivenUp ? [{ ...room, place: null, wait: 0 }] : found, delivered }
}

export async function insertFairly(
  query: Query,
  parameters: Fetch,
  offers: readonly MessageOffer[],
): Promise<InsertingFetch> {
  const all = { ...parameters, ...columnsOfOffers(offers), turns: undefined }
  const statement = insertAndFetchFairly[all.repeatKey ? 'withIds' : 'withoutIds']
  const [room, ...rows] = (await statement(query, all)) as Rows
  if (room.attempt < 0) return { found: rows, delivered: undefined }
  // The function returns no ids, but each body contains the id of its message.
  const byBody = new Map(offers.map((offer) => [offer.message.body, offer]))
  return {
    found: rows.map((row) => (byBody.has(row.body) ? { ...row, insertedAt: room.wait } : row)),
    delivered: rows.flatMap(({ body }) => byBody.get(body) ?? []),
  }
}

function columnsOfOffers(offers: readonly MessageOffer[]): Omit<Offered, 'turns'> {
  const messages = offers.map(({ message }) => message)
  const ids = messages.some(({ repeatKey }) => repeatKey !== undefined) && {
    repeatKey: column(messages, ({ repeatKey }) => repeatKey?.text),
    repeatSeconds: column(messages, ({ repeatKey }) => repeatKey?.seconds),
  }
  return { ...columnsOf(messages), ...ids, fairKey: column(messages, ({ fairKey }) => fairKey) }
}

/** @param inTurn The same offers, in the order of delivery. */
function turnsOf(
  offers: readonly MessageOffer[],
  inTurn: readonly MessageOffer[],
): number[] | undefined {
  if (offers.every((offer, at) => offer === inTurn[at])) return undefined
  const turns = new Map(inTurn.map((offer, at) => [offer, at + 1]))
  return offers.map((offer) => turns.get(offer) as number)
}

/**
 * Accounts for the load on something that work has to wait for: the consumers of a queue, a lock or
 * a pool. By the utilisation law, load = arrivals × attempts × the time of each. A wait grows
 * without bound as the load nears the capacity, so it is the factors of the load that are compared.
 */
import { callingWork } from '../../../core/base/index.ts'
import {
  isSignalWait,
  REFUSED_REQUEST,
  WAIT_FOR_EARLIER_RUN,
  WAIT_FOR_ORDER_KEY,
  WAIT_FOR_RETRY,
  WAIT_FOR_TIMER,
  WORK_KINDS,
  type WorkKind,
} from '../../../core/wire/index.ts'
import type { Line, Sums } from './entries.ts'
import { type Books, linesIn, openIn, per, type Sheet } from './sheet.ts'
import { type Change, changeOf, growthOf } from './time.ts'

/** The operations with which work arrives at a subject, and with which it is served. */
export interface Stages {
  readonly arrival: string | undefined
  readonly service: string | undefined
}

export interface LoadAccount {
  /** The largest comes first. It is empty if the load has not grown. */
  readonly factors: readonly LoadFactor[]
  /** Who accounts for most of the added time for which a lock or the connections are held. */
  readonly holder: Holder | undefined
}

export interface LoadFactor {
  /** Arrivals are counted in a second, the duration is in milliseconds, and the size in bytes. */
  readonly is: 'arrivals' | 'attempts' | 'duration' | 'size'
  readonly amount: Change
  readonly share: number
}

export interface Holder {
  readonly name: string
  readonly eachMs: Change
  readonly perSecond: Change
  /** How many it holds on average. */
  readonly held: Change
  /** Its part of all the time that is held now. */
  readonly share: number
}

const STAGES: Partial<Record<WorkKind, Stages>> = {
  message: { arrival: 'send', service: 'handle' },
  publication: { arrival: 'publish', service: 'deliver' },
  run: { arrival: 'start', service: undefined },
  lock: { arrival: 'acquire', service: 'hold' },
  cache: { arrival: 'read', service: 'read' },
  connection: { arrival: undefined, service: 'reconnect' },
}
const OF_POOL: Stages = { arrival: 'acquire', service: 'hold' }
/** Less growth of the load than this is noise, and explains nothing. */
export const GROWTH_MIN = 1.4
/** Something that is held for less than this part of the time is nearly always free. */
const HELD_MIN = 0.2
/** No factor counts for more than this, such as the attempts of work that always fails. */
const RATIO_MAX = 100

export function stagesOf(kind: WorkKind, operation: string | undefined): Stages {
  if (operation === 'acquire' || operation === 'hold') return OF_POOL
  return STAGES[kind] ?? { arrival: operation, service: operation }
}

/** Returns the operation that runs the code of a `caller`, or undefined for a program. */
export function executionOf(label: string): Line | undefined {
  const { kind: given, ...named } = callingWork(label)
  const kind = WORK_KINDS.find((one) => one === given)
  return kind && { kind, ...named, operation: stagesOf(kind, undefined).service }
}

export function accountOfLoad(books: Books, { arrival, service }: Stages): LoadAccount {
  const each = (of: 'bytes' | 'failures' | 'ms', operation: string | undefined) => (sheet: Sheet) =>
    per(sheet.own(operation)[of], sheet.own(operation).count)
  const attempts = (sheet: Sheet) =>
    1 / Math.max(1 / RATIO_MAX, 1 - each('failures', service)(sheet))
  const amounts = [
    ['arrivals', rateOf(books, arrival)],
    ['attempts', changeOf(books, attempts)],
    ['duration', changeOf(books, each('ms', service))],
    ['size', changeOf(books, each('bytes', arrival))],
  ] as const
  const grown = amounts.filter(([, { before, now }]) => before > 0 && now > before)
  const weightOf = ({ before, now }: Change) => Math.log(Math.min(RATIO_MAX, now / before))
  const sum = grown.reduce((all, [, amount]) => all + weightOf(amount), 0)
  const factors = grown
    .map(([is, amount]) => ({ is, amount, share: weightOf(amount) / sum }))
    .sort((a, b) => b.share - a.share)
  return { factors: sum < Math.log(GROWTH_MIN) ? [] : factors, holder: holderIn(books) }
}

/** Whether work waits for capacity because more of it arrives, while no less gets done. */
export function isOverrun(books: Books, kind: WorkKind, reason = ''): boolean {
  if (isSignalWait(reason) || reason === WAIT_FOR_TIMER || reason.startsWith(WAIT_FOR_RETRY))
    return false
  const { arrival, service } = stagesOf(kind, undefined)
  const { before, now } = rateOf(books, arrival)
  return now > GROWTH_MIN * before && growthOf(successesOf(books, service)) >= 0
}

/**
 * Returns how many operations succeed in a second. Overloaded work goes on serving what it can, so
 * if this has fallen, its added arrivals are retries.
 */
export function successesOf(books: Books, operation: string | undefined): Change {
  return changeOf(books, (sheet) =>
    per(sheet.own(operation).count - sheet.own(operation).failures, sheet.seconds),
  )
}

/** Returns how many operations end in a second. */
export function rateOf(books: Books, operation: string | undefined): Change {
  return changeOf(books, (sheet) => per(sheet.own(operation).count, sheet.seconds))
}

/**
 * Returns the served requests that a route has lost in a second, and the refusals it has gained.
 */
export function refusalsIn(books: Books): { readonly missing: number; readonly added: number } {
  const [served, refused] = [rateOf(books, undefined), rateOf(books, REFUSED_REQUEST)]
  return { missing: -growthOf(served), added: growthOf(refused) }
}

/**
 * Whether refusals have taken the place of served requests. Those of a scanner come on top of them.
 * Clients that retry are refused more often than they used to be served, but then hardly any are.
 */
export function isRefusedInstead(books: Books): boolean {
  const { added, missing } = refusalsIn(books)
  return missing > added / 2 || missing > 0.9 * rateOf(books, undefined).before
}

/**
 * Whether a line behind an order key stands because its head keeps failing. If more work arrives or
 * each takes longer, that explains the line as well, and the retries may be those of other keys.
 * Each line has one head, so the retries must also be half of the added work that can be a head.
 */
export function isBehindRetry(books: Books, kind: WorkKind, reason: string | undefined): boolean {
  if (reason !== WAIT_FOR_ORDER_KEY && reason !== WAIT_FOR_EARLIER_RUN) return false
  const isRetry = (one = '') => one.startsWith(WAIT_FOR_RETRY)
  const retrying = changeOf(books, (sheet) => openIn(sheet, isRetry))
  const [factor] = accountOfLoad(books, stagesOf(kind, undefined)).factors
  const others = changeOf(books, (sheet) => openIn(sheet, (one) => one !== reason && !isRetry(one)))
  // A reading may catch one more message in its handler by chance.
  const otherHeads = others.now - GROWTH_MIN * others.before - 1
  return (
    growthOf(retrying) >= Math.max(0.5, otherHeads) &&
    (factor === undefined || factor.is === 'attempts')
  )
}

export function holdersIn(books: Books): Holder[] {
  const all = heldIn(books).now
  return linesIn(books, ({ isChild, operation }) => !isChild && operation === 'hold').flatMap(
    (line) => {
      if (line.part === undefined) return []
      const of = (amount: (sums: Sums, seconds: number) => number) =>
        changeOf(books, (sheet) => amount(sheet.sumsOf(line), sheet.seconds))
      const held = of(({ ms }, seconds) => per(ms, 1000 * seconds))
      const perSecond = of(({ count }, seconds) => per(count, seconds))
      const eachMs = of(({ count, ms }) => per(ms, count))
      return { name: line.part, eachMs, perSecond, held, share: per(held.now, all) }
    },
  )
}

/** Returns how many connections or locks are held on average. */
export function heldIn(books: Books): Change {
  return changeOf(books, (sheet) => per(sheet.own('hold').ms, 1000 * sheet.seconds))
}

/** Whether a pool or a lock is held so much more than before that this can make others wait. */
export function isHeldMore(books: Books): boolean {
  const { before, now } = heldIn(books)
  return now >= Math.max(HELD_MIN, GROWTH_MIN * before)
}

function holderIn(books: Books): Holder | undefined {
  if (!isHeldMore(books)) return undefined
  const all = heldIn(books)
  return holdersIn(books).find(({ held }) => held.now > 0 && growthOf(held) >= growthOf(all) / 2)
}

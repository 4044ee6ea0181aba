/**
 * Divides what an edge has added for its caller between the two ends and the way:
 *
 *     the caller's time = the time on the way + the callee's wait + the callee's time
 *
 * One address may stand for several routes, such as that of a balancer, so each has its own part.
 */
import { callerLabel } from '../../../core/base/index.ts'
import { OPEN_WORK, OTHER_WORK, type WorkSubject } from '../../../core/wire/index.ts'
import { added, type Line, NOTHING, SERVED, type Sums } from './entries.ts'
import { type Books, linesIn, per, type Sheet } from './sheet.ts'
import { type Change, changeOf } from './time.ts'

export interface EdgePart {
  /**
   * - `callee`: it has taken longer, or has failed.
   * - `wait`: the requests have arrived, and have waited before the callee began.
   * - `way`: the time or the requests were lost between the two ends.
   * - `silence`: some nodes of the callee no longer serve the requests.
   * - `caller`: it gives the requests up, although they take no longer than before.
   */
  readonly at: 'callee' | 'wait' | 'way' | 'silence' | 'caller'
  /** Whether the harm there is a delay. A caller's timeout turns that into failures. */
  readonly isDelay: boolean
  /** Its `service` is set for a function too. */
  readonly callee: WorkSubject
  /** How long the callee itself takes. */
  readonly calleeMs: Change
  /** The names of the callee's nodes that this part is about. */
  readonly nodes: readonly string[]
  readonly share: number
}

/** The callee's end must have seen this share of the requests, or else it says nothing. */
const COVERED_MIN = 0.5
/** A node is silent below this share of its usual requests, if this share of all is missing. */
const SILENT_SHARE = 0.25
const MISSING_MIN = 0.1
/** Requests that take this much longer can have run into their caller's timeout. */
const SLOWER_MIN = 1.15

/**
 * Returns no parts if the callee's end is unknown, as it is for a store or an outside host.
 * @param line A child, or the dependency whose own books these are.
 */
export function partsOfEdge(books: Books, line: Line, harm: 'time' | 'failures'): EdgePart[] {
  const edge = new Edge(books, line)
  if (!edge.isJoined) return []
  const parts = harm === 'time' ? edge.time() : edge.failures()
  return parts.filter(({ share }) => share > 0).sort((a, b) => b.share - a.share)
}

/** Returns the route or function that serves most requests of an edge, if that is known. */
export function calleeOf(books: Books, line: Line): WorkSubject | undefined {
  const edge = new Edge(books, line)
  return edge.isJoined ? edge.main.callee : undefined
}

type Amount = (sums: Sums) => number
const countOf: Amount = ({ count }) => count
/** Work that has been seen open is counted again when it ends. */
const busyMsOf: Amount = ({ ms, openMs }) => Math.max(ms, openMs)

class Edge {
  readonly #books: Books
  readonly #asked: readonly Line[]
  readonly #served: readonly Line[]

  constructor(books: Books, { isChild, kind, name, operation }: Line) {
    const isEdge = operation === undefined && (kind === 'dependency' || isChild === true)
    this.#books = books
    this.#asked = linesIn(
      books,
      (one) =>
        one.kind === kind &&
        one.name === name &&
        one.isChild === isChild &&
        (one.operation === undefined || one.operation === OPEN_WORK),
    )
    this.#served = linesIn(
      books,
      (one) =>
        isEdge &&
        one.operation === SERVED &&
        (kind === 'dependency' ? one.via === name : one.kind === kind && one.name === name),
    )
  }

  get isJoined(): boolean {
    const [asked, served] = [this.#rate(this.#asked), this.#rate(this.#served)]
    const time = asked.before > 0 ? 'before' : 'now'
    return served[time] > 0 && served[time] >= COVERED_MIN * asked[time]
  }

  /** The callee that has most of the requests. */
  get main(): Pick<EdgePart, 'callee' | 'calleeMs' | 'nodes'> {
    const requests = (lines: readonly Line[]) => Math.max(...Object.values(this.#rate(lines)))
    return this.#placeOf(this.#callees().sort((a, b) => requests(b) - requests(a))[0] ?? [])
  }

  time(): EdgePart[] {
    const all = this.#added(this.#asked, busyMsOf)
    const waitMsOf: Amount = ({ waitMs = 0 }) => waitMs
    const parts = bounded([
      ...this.#atCallees('callee', busyMsOf, all),
      ...this.#atCallees('wait', waitMsOf, all),
    ]).map((part) => ({ ...part, isDelay: true }))
    const rest = this.#silence() ?? { ...this.main, at: 'way' }
    return all > 0 ? [...parts, { ...rest, isDelay: true, share: restOf(parts) }] : []
  }

  failures(): EdgePart[] {
    const all = this.#added(this.#asked, ({ failures }) => failures)
    if (all <= 0) return []
    const own: Amount = ({ abandoned = 0, failures }) => failures - abandoned
    const parts = bounded(this.#atCallees('callee', own, all))
    const share = restOf(parts)
    const silence = this.#silence()
    const ms = this.#meanMs(this.#asked)
    if (silence === undefined && ms.now >= SLOWER_MIN * ms.before)
      return [...parts, ...this.time().map((part) => ({ ...part, share: share * part.share }))]
    const hasArrived = this.#missingPerSecond() < (share * all) / 2
    // Over HTTP, only the callee's end tells a client that has left from any other failure.
    const givenUp = [this.#asked, this.#served].map((lines) =>
      this.#added(lines, ({ abandoned = 0 }) => abandoned),
    )
    const isGivenUp = hasArrived && Math.max(...givenUp) >= (share * all) / 2
    const rest = silence ?? { ...this.main, at: isGivenUp ? 'caller' : 'way' }
    return [...parts, { ...rest, isDelay: false, share }]
  }

  #atCallees(at: EdgePart['at'], amount: Amount, all: number): EdgePart[] {
    return this.#callees().map((lines) => {
      const most = Math.max(...lines.map((line) => this.#added([line], amount)))
      const worst = lines.filter((line) => this.#added([line], amount) >= most / 4)
      const share = per(Math.max(0, this.#added(lines, amount)), all)
      return { ...this.#placeOf(lines), nodes: nodesOf(worst), at, isDelay: false, share }
    })
  }

  /** A node that has been replaced is silent too, but then no request is missing. */
  #silence(): Omit<EdgePart, 'isDelay' | 'share'> | undefined {
    const asked = this.#rate(this.#asked)
    if (this.#missingPerSecond() < MISSING_MIN * Math.max(asked.before, asked.now)) return undefined
    const silent = this.#served
      .map((line) => ({ line, ...this.#rate([line]), open: this.#sum('now', [line]).openMs }))
      .filter(({ before, now, open }) => now < SILENT_SHARE * before && open === 0)
      .sort((a, b) => b.before - a.before)
      .map(({ line }) => line)
    const alike = silent.filter(({ service }) => service === silent[0]?.service)
    return alike.length === 0 ? undefined : { ...this.#placeOf(alike), at: 'silence' }
  }

  /**
   * Requests that hang at the caller are not counted yet, and are taken to be as many as before.
   */
  #missingPerSecond(): number {
    const [asked, served] = [this.#rate(this.#asked), this.#rate(this.#served)]
    const { ms, openMs } = this.#sum('now', this.#asked)
    const sent = openMs > ms ? Math.max(asked.before, asked.now) : asked.now
    return sent * (asked.before > 0 ? Math.min(1, served.before / asked.before) : 1) - served.now
  }

  #callees(): Line[][] {
    return [...Map.groupBy(this.#served, callerLabel).values()]
  }

  #placeOf(lines: readonly Line[]): Pick<EdgePart, 'callee' | 'calleeMs' | 'nodes'> {
    const [{ kind, name, service }] = lines as [Line]
    const callee = { kind, name, ...(service !== undefined && { service }) }
    return { callee, calleeMs: this.#meanMs(lines), nodes: nodesOf(lines) }
  }

  /** Returns what is added in a second, beyond what the present requests would have had before. */
  #added(lines: readonly Line[], amount: Amount): number {
    const [asked, own] = [this.#rate(this.#asked), this.#rate(lines, amount)]
    return own.now - per(asked.now, asked.before) * own.before
  }

  #meanMs(lines: readonly Line[]): Change {
    const [ms, count] = [this.#rate(lines, (sums) => sums.ms), this.#rate(lines)]
    return { before: per(ms.before, count.before), now: per(ms.now, count.now) }
  }

  #rate(lines: readonly Line[], amount: Amount = countOf): Change {
    return changeOf(this.#books, (sheet) => per(amount(sumIn(sheet, lines)), sheet.seconds))
  }

  #sum(time: keyof Change, lines: readonly Line[]): Sums {
    return sumIn(this.#books[time], lines)
  }
}

function sumIn(sheet: Sheet, lines: readonly Line[]): Sums {
  return lines.reduce((sum, line) => added(sum, sheet.sumsOf(line)), NOTHING)
}

function nodesOf(lines: readonly Line[]): string[] {
  return [...new Set(lines.flatMap(({ part = OTHER_WORK }) => (part === OTHER_WORK ? [] : part)))]
}

/** A callee goes on after its caller has given up, so its end can have more than the whole. */
function bounded(parts: readonly EdgePart[]): EdgePart[] {
  const sum = 1 - restOf(parts)
  return parts.map((part) => ({ ...part, share: part.share / Math.max(1, sum) }))
}

function restOf(parts: readonly EdgePart[]): number {
  return parts.reduce((left, { share }) => left - share, 1)
}

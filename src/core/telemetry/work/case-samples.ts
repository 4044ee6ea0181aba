/**
 * Keeps a fair sample of the recent cases of each subject. The examples of traces cannot serve as
 * one, because they are chosen for being the slowest.
 *
 * Cases are sorted into strata by outcome and duration, so that rare bad ones are not displaced by
 * frequent good ones. Each case draws a rank, which is its time plus a random lifetime, and a
 * stratum keeps the highest ranks. This is priority sampling with forward decay (Cormode et al.,
 * "Forward Decay", 2009). A stratum has *all* its cases above some rank, its floor. So the cases of
 * several strata or nodes that lie above their highest floor are again a fair sample.
 */

import {
  type Clock,
  copiedText,
  type ErrorForms,
  heldBytes,
  labelWithin,
} from '../../base/index.ts'
import {
  attributesFrom,
  type CaseAttribute,
  type WorkCase,
  type WorkKind,
  type WorkLabels,
  type WorkSubject,
} from '../../wire/index.ts'
import type { ErasedErrors } from '../errors/erased-errors.ts'
import { keptError, REDACTED } from '../errors/error-forms.ts'
import { NAME_CHARACTERS_MAX } from './names.ts'

export interface RankedCase extends WorkCase {
  /** Unix seconds. */
  readonly rank: number
}

/** One stratum, as nodes exchange it. */
export interface CaseSample {
  readonly isFailed: boolean
  /** It is set if refused requests stand in for the failed ones, as a query has asked. */
  readonly isRefused?: boolean | undefined
  /** Whether its cases have all attributes, and not only the labels of their rows. */
  readonly isDetailed: boolean
  /** Unix seconds. */
  readonly floor: number
  readonly cases: readonly RankedCase[]
}

export interface EndedWork {
  readonly id: string
  readonly ms: number
  /** It is empty if the work succeeded. */
  readonly error: string
  readonly labels: WorkLabels
  readonly attributes: readonly CaseAttribute[]
}

/** Its times are monotonic milliseconds, so that setting the wall clock does not reorder them. */
interface Stratum {
  floorMs: number
  /** The highest rank comes first. */
  readonly kept: KeptCase[]
}

interface KeptCase {
  readonly rankMs: number
  readonly endMs: number
  readonly work: EndedWork
  readonly bytes: number
}

/** The mean of the random lifetime. */
const LIFETIME_MS = 60_000
const KEPT_MS = 3_600_000
const SWEEP_MS = 10_000
const CASES_PER_STRATUM_MAX = 32
/** With many strata, each one keeps fewer cases. */
const CASES_MAX = 12_000
const CASES_BYTES_MAX = 16_000_000
const STRATA_MAX = 3_000
const FAILED = 0
/** The place of the requests that were refused after an exception. No duration leads to it. */
const REFUSED_PLACE = 2
const SAMPLED_LABELS = ['release', 'version', 'key', 'caller', 'program'] as const

export class CaseSamples {
  /** The cases that were left out because there was no room for another stratum. */
  overflows = 0
  readonly #clock: Clock
  readonly #errors: ErrorForms
  readonly #nodeName: () => string
  readonly #service: string | undefined
  readonly #kinds = new Map<WorkKind, Map<string, Map<number, Stratum>>>()
  #strataCount = 0
  #sweptMs = Number.NEGATIVE_INFINITY
  #randomState = 0x2f6e2b1
  /** What the latest successful {@link draws} has chosen. */
  #drawn: { readonly stratum: Stratum; readonly rankMs: number; readonly endMs: number } | undefined

  constructor(clock: Clock, nodeName: () => string, errors = REDACTED, service?: string) {
    this.#service = service
    this.#clock = clock
    this.#errors = errors
    this.#nodeName = nodeName
  }

  /**
   * Decides whether work that has just ended belongs to the sample. If so, describe it to
   * {@link keep} at once. Busy work is nearly always left out, and then allocates nothing.
   */
  draws(
    kind: WorkKind,
    name: string,
    ms: number,
    isFailed: boolean,
    nowMs: number,
    isDetailed = true,
  ): boolean {
    // The durations of a stratum differ by a factor of two, except for those below 8 ms.
    const place = 2 * (isFailed ? FAILED : 32 - Math.clz32(ms | 7)) + (isDetailed ? 1 : 0)
    return this.#drawsAt(kind, name, place, nowMs)
  }

  /** Like {@link draws}, for a request that a route has refused after an exception. */
  drawsRefused(name: string, nowMs: number): boolean {
    return this.#drawsAt('route', name, REFUSED_PLACE, nowMs)
  }

  eraseErrors(erased: ErasedErrors): void {
    erased.eraseIn(this.#kinds)
  }

  #drawsAt(kind: WorkKind, name: string, place: number, nowMs: number): boolean {
    const stratum =
      this.#kinds.get(kind)?.get(name)?.get(place) ?? this.#addStratum(kind, name, place, nowMs)
    if (stratum === undefined) return false
    const rankMs = nowMs - LIFETIME_MS * Math.log(this.#random())
    if (rankMs <= stratum.floorMs) return false
    this.#drawn = { stratum, rankMs, endMs: nowMs }
    return true
  }

  keep(given: EndedWork): void {
    if (this.#drawn === undefined) return
    const { endMs, rankMs, stratum } = this.#drawn
    this.#drawn = undefined
    const id = copiedText(given.id, NAME_CHARACTERS_MAX)
    const work = { ...given, id, error: keptError(this.#errors, given.error, NAME_CHARACTERS_MAX) }
    const at = stratum.kept.findLastIndex((one) => one.rankMs > rankMs) + 1
    stratum.kept.splice(at, 0, { rankMs, endMs, work, bytes: heldBytes(work) })
    this.#trim(stratum, endMs)
    this.#sweep(endMs)
  }

  /** @param refusedWith Adds the requests that were refused after this exception. */
  of(subject: WorkSubject, refusedWith?: string): CaseSample[] {
    const samples = this.#samples(subject, (place) => place !== REFUSED_PLACE)
    if (typeof refusedWith !== 'string') return samples
    const error = keptError(this.#errors, refusedWith, NAME_CHARACTERS_MAX)
    for (const sample of this.#samples(subject, (place) => place === REFUSED_PLACE)) {
      const cases = sample.cases.filter((one) => one.error === error)
      if (cases.length > 0) samples.push({ ...sample, isFailed: true, isRefused: true, cases })
    }
    return samples
  }

  #samples({ kind, name }: WorkSubject, isWanted: (place: number) => boolean): CaseSample[] {
    const nowMs = this.#clock.monotonic()
    const wall = this.#clock.wall()
    const timeOf = (ms: number): number => wall + (ms - nowMs) / 1000
    const node = this.#nodeName()
    const strata = [...(this.#kinds.get(kind)?.get(name) ?? [])].filter(([at]) => isWanted(at))
    return strata.map(([place, stratum]) => {
      this.#trim(stratum, nowMs)
      const cases = stratum.kept.map(({ endMs, rankMs, work: { labels, ...work } }) => {
        const shown = {
          ...labels,
          caller: labels.caller && labelWithin(this.#service, labels.caller),
        }
        const entries = SAMPLED_LABELS.map((label) => [label, shown[label]] as const)
        const known = attributesFrom('work', [['node', node], ...entries])
        const others = work.attributes.filter(
          (one) => one.source !== 'work' || !known.some((its) => its.name === one.name),
        )
        return {
          ...work,
          at: timeOf(endMs),
          rank: timeOf(rankMs),
          attributes: [...known, ...others],
        }
      })
      const floor = Math.max(0, timeOf(stratum.floorMs))
      return { isFailed: place >> 1 === FAILED, isDetailed: place % 2 === 1, floor, cases }
    })
  }

  #addStratum(kind: WorkKind, name: string, place: number, nowMs: number): Stratum | undefined {
    this.#sweep(nowMs)
    if (this.#strataCount >= STRATA_MAX) {
      this.overflows++
      return undefined
    }
    const subjects = this.#kinds.get(kind) ?? new Map<string, Map<number, Stratum>>()
    const strata = subjects.get(name) ?? new Map<number, Stratum>()
    const stratum = { floorMs: Number.NEGATIVE_INFINITY, kept: [] }
    this.#kinds.set(kind, subjects.set(name, strata.set(place, stratum)))
    this.#strataCount++
    return stratum
  }

  #trim(stratum: Stratum, nowMs: number): void {
    const { kept } = stratum
    const room = Math.min(CASES_PER_STRATUM_MAX, Math.floor(CASES_MAX / this.#strataCount))
    let spareBytes = CASES_BYTES_MAX / this.#strataCount
    for (const { bytes } of kept) spareBytes -= bytes
    for (let last = kept.at(-1); last !== undefined; last = kept.at(-1)) {
      const fits = spareBytes >= 0 || kept.length === 1
      if (kept.length <= room && fits && last.rankMs > nowMs - KEPT_MS) return
      spareBytes += last.bytes
      stratum.floorMs = last.rankMs
      kept.pop()
    }
  }

  /** Removes old cases and empty strata. A full table also gives up the strata that are idle. */
  #sweep(nowMs: number): void {
    if (nowMs - this.#sweptMs < SWEEP_MS) return
    this.#sweptMs = nowMs
    const oldestMs = nowMs - (this.#strataCount >= STRATA_MAX ? LIFETIME_MS : KEPT_MS)
    for (const subjects of this.#kinds.values())
      for (const [name, strata] of subjects) {
        for (const [place, stratum] of strata) {
          this.#trim(stratum, nowMs)
          if (stratum.kept.some(({ endMs }) => endMs > oldestMs)) continue
          strata.delete(place)
          this.#strataCount--
        }
        if (strata.size === 0) subjects.delete(name)
      }
  }

  /**
   * Returns a number between 0 and 1, by Marsaglia's xorshift. The generator of the environment is
   * not used, so that measuring does not change the course of a simulation.
   */
  #random(): number {
    let state = this.#randomState
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    this.#randomState = state
    return (state >>> 0) / 2 ** 32
  }
}

/**
 * Finds a bad and a good trace for the findings about workers, among those that they have stored.
 */
import { type Clock, traceIdOf } from '../../../core/base/index.ts'
import { type Finding, findingKey, type UsualTimes } from '../../../core/telemetry/index.ts'
import type { KeptSpan } from '../../../core/wire/index.ts'
import { PROBLEMS_KEPT_SECONDS, withSlowPart } from '../../../observe/diagnosis/index.ts'
import type { BucketStore } from '../evidence/bucket-store.ts'
import {
  type BucketWrite,
  bucketKey,
  type Shelf,
  type Source,
  shortDigest,
} from '../evidence/buckets.ts'
import { chooseTraces } from '../evidence/choose-traces.ts'
import { storedSpans, withoutJobIds } from '../evidence/stored-forms.ts'
import type { WorkerSource } from './worker-source.ts'

type Sources = Map<KeptSpan, Source>

const SEARCH_PAUSE_SECONDS = 30
/** Workers that store no traces must not cause a search every half minute for ever. */
const SEARCHES_MAX = 5
/** A judge that may not write never stores its copies. */
const UNSTORED_MAX = 20

export class WorkerTraces {
  readonly #clock: Clock
  readonly #usual: UsualTimes
  /** By the key of their finding. */
  #inquiries = new Map<string, { searches: number; traces?: Finding['traces'] }>()
  #searchedAt = 0
  #copies: BucketWrite[] = []

  constructor(clock: Clock, usual: UsualTimes) {
    this.#clock = clock
    this.#usual = usual
  }

  /** Takes all current findings. */
  async attach(findings: readonly Finding[], source: WorkerSource): Promise<Finding[]> {
    const wanted = findings.filter(({ badCases, minor }) => badCases !== undefined && !minor)
    this.#inquiries = new Map(
      wanted.map(findingKey).map((key) => [key, this.#inquiries.get(key) ?? { searches: 0 }]),
    )
    const lacking = wanted.filter((finding) => {
      const { searches = 0, traces } = this.#inquiries.get(findingKey(finding)) ?? {}
      return traces === undefined && searches < SEARCHES_MAX
    })
    const now = this.#clock.wall()
    if (lacking.length > 0 && now - this.#searchedAt >= SEARCH_PAUSE_SECONDS) {
      this.#searchedAt = now
      await this.#search(lacking, source)
    }
    return findings.map((finding) => {
      const traces = this.#inquiries.get(findingKey(finding))?.traces
      return traces === undefined ? finding : withSlowPart({ ...finding, traces })
    })
  }

  /**
   * Makes the writes that keep the chosen traces for as long as their problems. If one rejects, the
   * next call repeats it.
   */
  async storeCopies(store: BucketStore): Promise<void> {
    for (const copy of this.#copies) {
      await store.add(copy)
      this.#copies = this.#copies.filter((other) => other !== copy)
    }
  }

  async #search(findings: readonly Finding[], source: WorkerSource): Promise<void> {
    const kept = await this.#read(source, 'problems')
    const all = new Map([
      ...(await this.#read(source, 'failures')),
      ...(await this.#read(source, 'samples')),
    ])
    this.#copies = this.#copies.slice(-UNSTORED_MAX)
    for (const finding of findings) {
      const { badCases, since = 0 } = finding
      const inquiry = this.#inquiries.get(findingKey(finding))
      if (badCases === undefined || inquiry === undefined) continue
      const among = (spans: Sources) =>
        chooseTraces({ ...badCases, since }, [...spans.keys()], this.#usual)
      // All judges then name the same traces, and only the first one copies them.
      const earlier = among(kept)
      const { bad, good, slowPart } = earlier.bad === undefined ? among(all) : earlier
      inquiry.searches++
      if (bad === undefined) continue
      inquiry.traces = {
        bad: traceIdOf(bad.trace),
        ...(good && { good: traceIdOf(good.trace) }),
        ...(slowPart && { slowPart }),
      }
      for (const span of [bad, good]) if (span && all.has(span)) this.#copy(span, all)
    }
  }

  async #read(source: WorkerSource, shelf: Shelf): Promise<Sources> {
    const now = this.#clock.wall()
    const sections = (await source.evidence(shelf)).flatMap((bucket) => bucket.sections)
    return new Map(
      sections
        .filter((section) => section.source.is_worker)
        .flatMap((section) =>
          section.entries
            .flatMap(({ expires, spans = [] }) => (expires > now ? spans : []))
            .map((span) => [span, section.source] as const),
        ),
    )
  }

  #copy(chosen: KeptSpan, all: Sources): void {
    const at = this.#clock.wall()
    const id = traceIdOf(chosen.trace)
    const others = [...all.keys()].filter((one) => one !== chosen && one.trace === chosen.trace)
    const entry = {
      no: -Number.parseInt(shortDigest(id), 16),
      ...{ topic: shortDigest(''), group: shortDigest(id) },
      ...{ at, expires: at + PROBLEMS_KEPT_SECONDS },
      spans: storedSpans([chosen, ...others].map(withoutJobIds)),
    }
    const section = { source: all.get(chosen) as Source, saved_until: at, entries: [entry] }
    const key = bucketKey('problems', id)
    this.#copies.push({ shelf: 'problems', key, bucket: { sections: [section] } })
  }
}

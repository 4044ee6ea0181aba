/** Keeps the problems that a node which is no judge has got from one. See problem-digest.ts. */
import type { Clock } from '../../../core/base/index.ts'
import type { Finding } from '../../../core/telemetry/index.ts'
import { findingId, type ListedRoot } from '../../../observe/diagnosis/index.ts'
import type { Asking } from '../../host/index.ts'
import { inWordsOfNow } from './other-nodes.ts'
import { type DigestAnswers, type HeardDigest, readDigest } from './problem-digest.ts'

export interface Gathered {
  /** The problems that a judge has given. */
  readonly roots: readonly ListedRoot[]
  /** The findings of which this node must make problems itself. */
  readonly findings: readonly Finding[]
}

/**
 * A new finding is not listed before the judge has looked for its cause, but waits no longer than
 * this.
 */
const HEARD_WITHIN_SECONDS = 15

export class FollowedJudge {
  readonly #clock: Clock
  readonly #asking: Pick<Asking<DigestAnswers>, 'ask'>
  readonly #nodeId: string
  /** `at` is the time at which the roots arrived, in Unix seconds. */
  #latest: (Required<HeardDigest> & { readonly judge: string; readonly at: number }) | undefined
  /** When each own finding that the judge lacks was first seen, by its id. */
  #unheardSince = new Map<string, number>()

  constructor(clock: Clock, asking: Pick<Asking<DigestAnswers>, 'ask'>, nodeId: string) {
    this.#clock = clock
    this.#asking = asking
    this.#nodeId = nodeId
  }

  /** Undefined while this node gathers the findings itself. */
  get digest(): (HeardDigest & { readonly judge: string }) | undefined {
    return this.#latest
  }

  /** Resolves with whether the judge has given credible problems. If not, the last ones stay. */
  async ask(judge: string, isCredible: (finding: Finding) => boolean): Promise<boolean> {
    const known = this.#latest?.judge === judge ? this.#latest : undefined
    const question = { node_id: this.#nodeId, state: known?.state }
    const answer = await this.#asking.ask(judge, 'problemDigest', question)
    const now = this.#clock.wall()
    const digest = readDigest(answer, now)
    const listed = digest?.roots === undefined ? known : { roots: digest.roots, at: now }
    if (digest === undefined || listed === undefined) return false
    if (!listed.roots.every(({ finding }) => isCredible(finding))) return false
    this.#latest = { ...digest, judge, roots: listed.roots, at: listed.at }
    return true
  }

  forget(): void {
    this.#latest = undefined
    this.#unheardSince.clear()
  }

  /**
   * Returns the judge's problems with this node's part in them, and the own findings that the judge
   * has not got in time, or refutes. Returns undefined without a digest.
   */
  problemsWith(own: readonly Finding[]): Gathered | undefined {
    if (this.#latest === undefined) return undefined
    const { at, heard, roots } = this.#latest
    const now = this.#clock.wall()
    const known = new Set(roots.map(({ finding }) => findingId(finding)))
    // Another node may have reported the same finding first.
    const byHead = Map.groupBy(own, (one) => {
      const id = findingId(one)
      return known.has(id) ? id : heard[id]
    })
    const unheard = new Map(byHead.get(undefined)?.map((one) => [one, findingId(one)]))
    const before = this.#unheardSince
    this.#unheardSince = new Map(unheard.values().map((id) => [id, before.get(id) ?? now]))
    const isLate = (id: string) => now - (before.get(id) ?? now) >= HEARD_WITHIN_SECONDS
    return {
      roots: roots.map((root) => withOwn(root, now - at, byHead.get(findingId(root.finding)))),
      findings: [...unheard].flatMap(([one, id]) => (isLate(id) ? [one] : [])),
    }
  }
}

/** The ids of alerts stay on their node, and a digest names only the first members of a crowd. */
function withOwn(root: ListedRoot, ageSeconds: number, own: readonly Finding[] = []): ListedRoot {
  const { finding, members } = root
  const ownMembers = members.length === 0 ? [] : own.filter(({ code }) => code === finding.code)
  return {
    ...root,
    finding: {
      ...inWordsOfNow(finding, ageSeconds),
      alerts: own.flatMap((one) => one.alerts ?? []),
    },
    members: [...members, ...ownMembers],
  }
}

/**
 * Attaches a chain of waits to each finding about stuck work. The look is taken when the finding
 * appears, because the operator arrives later, and is repeated now and then while it lasts.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { Finding, StuckWork } from '../../../core/telemetry/index.ts'
import { isDegradation, type WaitChain } from '../../../core/wire/index.ts'
import {
  chainAfter,
  chainOf,
  Inquiries,
  wantedFor,
  withChain,
} from '../../../observe/diagnosis/index.ts'
import type { NodeProblems } from '../../diagnosis/index.ts'
import type { ClusterWaits } from './cluster-waits.ts'

interface Inquiry {
  stuck: StuckWork
  /** How many of its looks have found no cause. */
  looks: number
  nextAtMs: number
  chain?: WaitChain
}

/** The pause between two looks grows, and is the longest at once if the cause has been found. */
const PAUSE_MS = { min: 4_000, factor: 1.5, max: 60_000 }
/** A chain with a young end shows busy work, and needs about ten seconds to show a cause. */
const BUSY_PAUSE_MS = { ...PAUSE_MS, min: 10_000, factor: 3 }
const YOUNG_MS = 2_500
/** An alert is sent only once, so a new finding waits for its chain for at most this long. */
const WITHHELD_MS_MAX = 1_000

export class FollowedFindings {
  readonly #env: Env
  readonly #waits: Pick<ClusterWaits, 'look'>
  readonly #problems: Pick<NodeProblems, 'examineNow' | 'verdict'>
  readonly #inquiries: Inquiries<Inquiry>
  #latest: readonly Finding[] = []
  /** It is set while new findings are withheld. */
  #cancelWithholding: Cancel | undefined

  constructor(
    env: Env,
    waits: Pick<ClusterWaits, 'look'>,
    problems: Pick<NodeProblems, 'examineNow' | 'verdict'>,
  ) {
    this.#env = env
    this.#inquiries = new Inquiries(env, 'following the waits of work')
    this.#waits = waits
    this.#problems = problems
  }

  /** Takes all current findings. When a look has ended, the node is examined again. */
  attach(findings: readonly Finding[]): readonly Finding[] {
    let hasNewDegradation = false
    const inquiries = this.#inquiries.update(findings, ({ code, stuck }, earlier) => {
      if (stuck === undefined) return undefined
      hasNewDegradation ||= earlier === undefined && isDegradation({ code })
      // The chain of one run says nothing about another.
      const continued = earlier?.stuck.id === stuck.id ? earlier : undefined
      return Object.assign(continued ?? { looks: 0, nextAtMs: 0 }, { stuck })
    })
    const followed = findings.map((one) => {
      const { stuck, ...rest } = one
      // The list of problems must know if a chain is that of one run.
      const finding = stuck?.id === undefined ? rest : one
      const chain = inquiries.get(one)?.chain
      return chain === undefined ? finding : withChain(finding, chain)
    })
    const present = [...inquiries.values()].filter(({ stuck }) => !stuck.isBetweenHangs)
    if (present.some((one) => this.#inquiries.isDue(one)) && this.#isWorthALook(findings)) {
      if (hasNewDegradation)
        this.#cancelWithholding = this.#env.timers.after(WITHHELD_MS_MAX, () => this.#publish())
      void this.#inquiries.look(
        () => this.#updateChains(present),
        () => this.#publish(),
      )
    }
    // All news is withheld together, or a consequence could be reported without its cause.
    if (this.#cancelWithholding === undefined) this.#latest = followed
    return this.#latest
  }

  stop(): void {
    this.#inquiries.stop()
    this.#cancelWithholding?.()
  }

  /** Minor findings cause no look while all is well, because some of them last for ever. */
  #isWorthALook(findings: readonly Finding[]): boolean {
    const hasProblem = findings.some(({ minor, stuck }) => !minor && stuck !== undefined)
    return hasProblem || this.#problems.verdict !== 'healthy'
  }

  async #updateChains(inquiries: readonly Inquiry[]): Promise<void> {
    const { graph } = await this.#waits.look((known) =>
      // A chain with many branches must not use up the rounds of the others.
      inquiries
        .map(({ stuck }) => wantedFor(known, stuck))
        .sort((a, b) => a.length - b.length)
        .flat(),
    )
    for (const inquiry of inquiries) {
      const chain = chainOf(graph, inquiry.stuck)
      const isYoung = (chain?.links.at(-1)?.ms ?? 0) < YOUNG_MS
      const isBusy = isYoung && (chain === undefined ? !graph.isPartial : chain.end !== 'circle')
      const { factor, max, min } = isBusy ? BUSY_PAUSE_MS : PAUSE_MS
      const pauseMs = chain?.is_cause ? max : Math.min(max, min * factor ** inquiry.looks++)
      inquiry.nextAtMs = this.#env.clock.monotonic() + pauseMs
      inquiry.chain = chainAfter(inquiry.chain, chain, graph)
    }
  }

  #publish(): void {
    this.#cancelWithholding?.()
    this.#cancelWithholding = undefined
    this.#problems.examineNow()
  }
}

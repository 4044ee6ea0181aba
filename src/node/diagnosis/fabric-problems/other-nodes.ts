/**
 * Collects the findings of other nodes. They are queried a few at a time whenever there may be
 * news, and each answer is kept until the next one.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Clock, Random } from '../../../core/base/index.ts'
import { type CallNode, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { aged, type Finding, WORK_INTERVAL_SECONDS } from '../../../core/telemetry/index.ts'
import { isDegradation, PROBLEMS_FUNCTION, RawJson } from '../../../core/wire/index.ts'
import { findingId } from '../../../observe/diagnosis/index.ts'
import type { CaseSupplier } from './case-exchange.ts'
import type { HeardAnswer } from './last-words.ts'
import { ANY_STATE, type HeardProblems, readProblemsAnswer } from './problem-exchange.ts'

export interface OtherNodesDeps {
  readonly clock: Clock
  readonly random: Random
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'functionsNamed' | 'reportOf'>
  readonly callNode: CallNode
  /** Returns the nodes that may have findings, most important first. */
  sources(): readonly string[]
  cases(): CaseSupplier | undefined
}

interface KnownAnswer extends HeardAnswer {
  readonly state: string
  /** Identifies the process that has answered, unless it had sent no report yet. */
  readonly epoch: number | undefined
}

const ASKED_MAX = 256
const ASKED_AT_ONCE = 8
const ANSWER_MS = 2_000
const LAST_ANSWERS_MAX = 500
/** Within this time, the successors of a judge have judged an interval and have been asked. */
const SUCCESSION_SECONDS = WORK_INTERVAL_SECONDS + 5

export class OtherNodes {
  readonly #deps: OtherNodesDeps
  readonly #answers = new Map<string, KnownAnswer>()
  /** The last answer of each node that was queried, with the most recent at the end. */
  readonly #lastAnswers = new Map<string, HeardAnswer>()
  /**
   * What the detectors of stopped or restarted nodes had found. It stands until their successors
   * have judged, or else each deploy would end problems and page for them again.
   */
  #ofFormerJudges: readonly (HeardAnswer & { readonly until: number })[] = []
  /** The nodes of this cluster whose last answer has asked for cases. */
  readonly #collectors = new Set<string>()
  readonly #stopping = new AbortController()

  constructor(deps: OtherNodesDeps) {
    this.#deps = deps
  }

  get collectors(): string[] {
    return [...this.#collectors]
  }

  /** Whether the node has ever sent its findings, and is still among the sources. */
  hasAnswered(nodeId: string): boolean {
    return this.#answers.has(nodeId)
  }

  /** Returns a node's last answer, even if the node is now down. */
  lastAnswerOf(nodeId: string): HeardAnswer | undefined {
    return this.#lastAnswers.get(nodeId)
  }

  /**
   * Returns the findings of the current sources, with the relative times in their text brought up
   * to date.
   */
  findings(): Finding[] {
    const now = this.#deps.clock.wall()
    this.#ofFormerJudges = this.#ofFormerJudges.filter(({ until }) => now < until)
    return [...this.#answers.values(), ...this.#ofFormerJudges].flatMap(({ at, findings }) =>
      findings.map((one) => inWordsOfNow(one, now - at)),
    )
  }

  findingsOf(nodeId: string): readonly Finding[] {
    return this.#answers.get(nodeId)?.findings ?? []
  }

  /** Returns each node's report of these findings, which are identified by {@link findingId}. */
  saidOf(findingIds: readonly string[]): { readonly nodeId: string; readonly finding: Finding }[] {
    return [...this.#answers].flatMap(([nodeId, { findings }]) =>
      findings
        .filter((one) => findingIds.includes(findingId(one)))
        .map((finding) => ({ nodeId, finding })),
    )
  }

  /** Queries the sources, and resolves with whether any has new findings. It never rejects. */
  async ask(): Promise<boolean> {
    this.#retireEndedProcesses()
    const sources = new Set(this.#deps.sources().slice(0, ASKED_MAX))
    for (const known of [this.#answers, this.#collectors])
      for (const nodeId of known.keys()) if (!sources.has(nodeId)) known.delete(nodeId)
    const waiting = sources.values()
    let hasNews = false
    const askInTurn = async (): Promise<void> => {
      for (const nodeId of waiting) if (await this.#askOne(nodeId)) hasNews = true
    }
    await Promise.all(Array.from({ length: ASKED_AT_ONCE }, askInTurn))
    return hasNews
  }

  /** Drops all findings, and polls only these nodes, which collect cases. It never rejects. */
  async onlySupply(nodeIds: readonly string[]): Promise<void> {
    this.#answers.clear()
    await Promise.all(nodeIds.map((nodeId) => this.#poll(nodeId, ANY_STATE)))
  }

  stop(): void {
    this.#stopping.abort(new Error('the node is stopping'))
  }

  #retireEndedProcesses(): void {
    const { catalog, clock } = this.#deps
    for (const [nodeId, { at, epoch, findings }] of this.#answers) {
      if (epoch === undefined || catalog.reportOf(nodeId)?.epoch === epoch) continue
      this.#answers.delete(nodeId)
      const until = clock.wall() + SUCCESSION_SECONDS
      const kept = { at, until, findings: findings.filter(isDegradation) }
      this.#ofFormerJudges = [...this.#ofFormerJudges, kept]
    }
  }

  async #askOne(nodeId: string): Promise<boolean> {
    const known = this.#answers.get(nodeId)
    const answer = await this.#poll(nodeId, known?.state)
    // Failure detection decides whether the node is down. Its last answer stays valid until then.
    if (answer === undefined) return false
    const heard = {
      at: this.#deps.clock.wall(),
      findings: answer.findings ?? known?.findings ?? [],
    }
    const last = this.#lastAnswers
    last.delete(nodeId)
    last.set(nodeId, heard)
    if (last.size > LAST_ANSWERS_MAX) last.delete(last.keys().next().value as string)
    if (answer.findings === undefined) return false
    const epoch = this.#deps.catalog.reportOf(nodeId)?.epoch
    this.#answers.set(nodeId, { ...heard, epoch, state: answer.state })
    return true
  }

  /** Resolves with undefined if the node gives no valid answer. */
  async #poll(nodeId: string, state: string | undefined): Promise<HeardProblems | undefined> {
    const { callNode, cases, catalog, clock, clusterId } = this.#deps
    const { signal } = this.#stopping
    const target = catalog
      .functionsNamed(PROBLEMS_FUNCTION)
      .find(({ node_id }) => node_id === nodeId)
    if (target === undefined || signal.aborted) return undefined
    try {
      const said = await callNode(
        target,
        { args: pollArguments(state, cases()?.take(nodeId)) },
        ownCall(this.#deps, ownCaller(clusterId), PROBLEMS_FUNCTION, ANSWER_MS, signal),
      )
      const answer = readProblemsAnswer(said instanceof RawJson ? said.parse() : said, clock.wall())
      if (answer === undefined || signal.aborted) return undefined
      cases()?.prepare(nodeId, target.cluster_id, answer.wantedCases)
      if (answer.wantedCases && target.cluster_id === clusterId) this.#collectors.add(nodeId)
      else this.#collectors.delete(nodeId)
      return answer
    } catch {
      return undefined
    }
  }
}

/** Only a node that has asked for cases knows the second argument. */
function pollArguments(state: string | undefined, cases: unknown): unknown[] {
  return cases === undefined ? [state ?? null] : [state ?? null, cases]
}

/** @param seconds The time since the node reported the finding. */
export function inWordsOfNow(finding: Finding, seconds: number): Finding {
  const { evidence, summary } = finding
  return {
    ...finding,
    summary: aged(summary, seconds),
    evidence: evidence.map((line) => aged(line, seconds)),
  }
}

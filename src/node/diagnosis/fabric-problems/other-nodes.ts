/**
 * Collects the findings of other nodes. They are queried a few at a time whenever there may be
 * news, and each answer is kept until the next one.
 */

import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Clock, Random } from '../../../core/base/index.ts'
import { type CallNode, ownCall, ownCaller } from '../../../core/rpc/index.ts'
import { aged, type Finding } from '../../../core/telemetry/index.ts'
import { PROBLEMS_FUNCTION, RawJson } from '../../../core/wire/index.ts'
import { findingId } from '../../../observe/diagnosis/index.ts'
import type { CaseSupplier } from './case-exchange.ts'
import type { HeardAnswer } from './last-words.ts'
import { readProblemsAnswer } from './problem-exchange.ts'

export interface OtherNodesDeps {
  readonly clock: Clock
  readonly random: Random
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'functionsNamed'>
  readonly callNode: CallNode
  /** Returns the nodes that may have findings, most important first. */
  sources(): readonly string[]
  cases(): CaseSupplier | undefined
  /** Called when an answer contained new findings. */
  onNews(): void
}

export type OtherNodes = ReturnType<typeof createOtherNodes>

const ASKED_MAX = 64
const ASKED_AT_ONCE = 8
const ANSWER_MS = 2_000
const LAST_ANSWERS_MAX = 500

export function createOtherNodes(deps: OtherNodesDeps) {
  const { callNode, catalog, clock, clusterId, onNews } = deps
  let answers = new Map<
    string,
    { readonly state: string; readonly at: number; readonly findings: readonly Finding[] }
  >()
  /** The last answer of each node that was queried, with the most recent at the end. */
  const lastAnswers = new Map<string, HeardAnswer>()
  const stopping = new AbortController()
  const caller = ownCaller(clusterId)
  let isAsking = false

  async function askOne(nodeId: string): Promise<boolean> {
    const target = catalog
      .functionsNamed(PROBLEMS_FUNCTION)
      .find(({ node_id }) => node_id === nodeId)
    if (target === undefined) return false
    const known = answers.get(nodeId)
    try {
      const said = await callNode(
        target,
        { args: pollArguments(known?.state, deps.cases()?.take(nodeId)) },
        ownCall(deps, caller, PROBLEMS_FUNCTION, ANSWER_MS, stopping.signal),
      )
      const answer = readProblemsAnswer(said instanceof RawJson ? said.parse() : said, clock.wall())
      if (answer === undefined || stopping.signal.aborted) return false
      deps.cases()?.prepare(nodeId, target.cluster_id, answer.wantedCases)
      const findings = answer.findings ?? known?.findings ?? []
      lastAnswers.delete(nodeId)
      lastAnswers.set(nodeId, { at: clock.wall(), findings })
      if (lastAnswers.size > LAST_ANSWERS_MAX)
        lastAnswers.delete(lastAnswers.keys().next().value as string)
      if (answer.findings === undefined) return false
      answers.set(nodeId, { state: answer.state, at: clock.wall(), findings: answer.findings })
      return true
    } catch {
      // Failure detection decides whether the node is down. Its last answer stays valid until then.
      return false
    }
  }

  async function askAll(): Promise<void> {
    const waiting = deps.sources().slice(0, ASKED_MAX)
    const isSource = new Set(waiting)
    answers = new Map([...answers].filter(([nodeId]) => isSource.has(nodeId)))
    let hasNews = false
    const askInTurn = async (): Promise<void> => {
      for (
        let next = waiting.shift();
        next !== undefined && !stopping.signal.aborted;
        next = waiting.shift()
      ) {
        if (await askOne(next)) hasNews = true
      }
    }
    await Promise.all(Array.from({ length: ASKED_AT_ONCE }, askInTurn))
    if (hasNews && !stopping.signal.aborted) onNews()
  }

  return {
    /** Whether the node has ever sent its findings, and is still among the sources. */
    hasAnswered: (nodeId: string) => answers.has(nodeId),
    /** Returns a node's last answer, even if the node is now down. */
    lastAnswerOf: (nodeId: string) => lastAnswers.get(nodeId),
    /**
     * Returns the findings of the current sources, with the relative times in their text brought up
     * to date.
     */
    findings: () =>
      [...answers.values()].flatMap(({ at, findings }) =>
        findings.map((one) => inWordsOfNow(one, clock.wall() - at)),
      ),
    /**
     * Returns the nodes that report one of these findings, which are identified by
     * {@link findingId}.
     */
    witnessesOf: (findingIds: readonly string[]) =>
      [...answers]
        .filter(([, { findings }]) => findings.some((one) => findingIds.includes(findingId(one))))
        .map(([nodeId]) => nodeId),
    /** Returns each node's findings for these findings. */
    saidOf: (findingIds: readonly string[]) =>
      [...answers].flatMap(([nodeId, { findings }]) =>
        findings
          .filter((one) => findingIds.includes(findingId(one)))
          .map((finding) => ({ nodeId, finding })),
      ),
    /** Queries the sources, unless a round of queries is already running. */
    ask() {
      if (isAsking) return
      isAsking = true
      void askAll().finally(() => {
        isAsking = false
      })
    },
    stop: () => stopping.abort(new Error('the node is stopping')),
  }
}

/** Only a node that has asked for cases knows the second argument. */
function pollArguments(state: string | undefined, cases: unknown): unknown[] {
  return cases === undefined ? [state ?? null] : [state ?? null, cases]
}

/** @param seconds The time since the node reported the finding. */
function inWordsOfNow(finding: Finding, seconds: number): Finding {
  const { evidence, summary } = finding
  return {
    ...finding,
    summary: aged(summary, seconds),
    evidence: evidence.map((line) => aged(line, seconds)),
  }
}

/**
 * What other nodes suspect: they are asked when there may be something new, a few at a time, and
 * the answers are kept until the next ones.
 */
import type { Clock, Random } from '../../base/index.ts'
import type { Catalog } from '../../fabric/index.ts'
import { type CallNode, ownCall, ownCaller } from '../../rpc/index.ts'
import { aged, faultId, type Suspicion } from '../../telemetry/index.ts'
import { PROBLEMS_FUNCTION, RawJson } from '../../wire/index.ts'
import type { HeardAnswer } from './last-words.ts'
import { readProblemsAnswer } from './problem-exchange.ts'

export interface OtherNodesDeps {
  readonly clock: Clock
  readonly random: Random
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'functionsNamed'>
  readonly callNode: CallNode
  /** Nodes that may have something to say, the most important first. */
  sources(): readonly string[]
  /** Something new was heard. */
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
    { readonly state: string; readonly at: number; readonly suspicions: readonly Suspicion[] }
  >()
  /** Of each node that was asked, the one asked last is the last. */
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
        { args: [known?.state ?? null] },
        ownCall(deps, caller, PROBLEMS_FUNCTION, ANSWER_MS, stopping.signal),
      )
      const answer = readProblemsAnswer(said instanceof RawJson ? said.parse() : said, clock.wall())
      if (answer === undefined || stopping.signal.aborted) return false
      const suspicions = answer.suspicions ?? known?.suspicions ?? []
      lastAnswers.delete(nodeId)
      lastAnswers.set(nodeId, { at: clock.wall(), suspicions })
      if (lastAnswers.size > LAST_ANSWERS_MAX)
        lastAnswers.delete(lastAnswers.keys().next().value as string)
      if (answer.suspicions === undefined) return false
      answers.set(nodeId, { state: answer.state, at: clock.wall(), suspicions: answer.suspicions })
      return true
    } catch {
      // Whether it is gone, failure detection finds out. What it said last holds until then.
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
    /** Whether the node has ever said what it suspects, and is still among the sources. */
    hasAnswered: (nodeId: string) => answers.has(nodeId),
    /** What a node said last, also if it is gone. */
    lastAnswerOf: (nodeId: string) => lastAnswers.get(nodeId),
    /** Of those among the sources, in the words of now. */
    suspicions: () =>
      [...answers.values()].flatMap(({ at, suspicions }) =>
        suspicions.map((one) => inWordsOfNow(one, clock.wall() - at)),
      ),
    /** Nodes that suspect one of these faults, as {@link faultId}. */
    witnessesOf: (faults: readonly string[]) =>
      [...answers]
        .filter(([, { suspicions }]) => suspicions.some((one) => faults.includes(faultId(one))))
        .map(([nodeId]) => nodeId),
    /** What each node says of one of these faults. */
    saidOf: (faults: readonly string[]) =>
      [...answers].flatMap(([nodeId, { suspicions }]) =>
        suspicions
          .filter((one) => faults.includes(faultId(one)))
          .map((suspicion) => ({ nodeId, suspicion })),
      ),
    /** Asks the sources, unless it is doing so. */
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

/** @param seconds since the node said it */
function inWordsOfNow(suspicion: Suspicion, seconds: number): Suspicion {
  const { evidence, summary } = suspicion
  return {
    ...suspicion,
    summary: aged(summary, seconds),
    evidence: evidence.map((line) => aged(line, seconds)),
  }
}

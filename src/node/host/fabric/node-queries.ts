/**
 * Queries to other nodes. Each node answers for itself, exactly as it does for its own dashboard.
 * Identical queries share a briefly cached answer, and a slow or unreachable node delays a response
 * only by a short timeout.
 */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import type { Catalog } from '../../../cluster/fabric/index.ts'
import type { Clock, Random } from '../../../core/base/index.ts'
import {
  type Call,
  type CallNode,
  type FunctionOptions,
  ownCall,
  ownCaller,
} from '../../../core/rpc/index.ts'
import { RawJson, REPORT_FUNCTION } from '../../../core/wire/index.ts'

/** The handlers with which a node answers queries about itself, by query name. */
export type Answers = Readonly<Record<string, (question: never) => unknown>>

type Answer = (question: never, askingCluster: string) => unknown

export interface Asking<A extends Answers> {
  /** Queries one node. Resolves with undefined if the node does not respond or has no answer. */
  ask<K extends keyof A & string>(
    nodeId: string,
    name: K,
    ...question: Parameters<A[K]>
  ): Promise<Awaited<ReturnType<A[K]>> | undefined>
  /** Returns the nodes whose version supports queries. */
  askableNodes(): ReadonlySet<string>
  /** Queries several nodes, and resolves with the answers of those that responded. */
  askAll<K extends keyof A & string>(
    nodeIds: readonly string[],
    name: K,
    ...question: Parameters<A[K]>
  ): Promise<
    readonly { readonly nodeId: string; readonly answer: NonNullable<Awaited<ReturnType<A[K]>>> }[]
  >
}

/** This node's query client, with control over its cache. */
export interface OwnAsking<A extends Answers> extends Asking<A> {
  /** Clears the cached answers. Call it after something has been changed. */
  forget(): void
}

export interface AskingDeps {
  readonly clock: Clock
  readonly random: Pick<Random, 'ulid'>
  readonly clusterId: string
  readonly catalog: Pick<Catalog, 'functionsNamed'>
  readonly callNode: CallNode
  /** The timeout for a query. The default suits a user who is waiting for a dashboard page. */
  readonly patienceMs?: number
  /** Called after each query. */
  readonly onAsked?: () => void
}

const QUERY_TIMEOUT_MS = 2_000
/** How long answers are cached, so that several readers of the same view cost one query. */
const CACHE_TTL_MS = 1_500
const CACHE_ENTRIES_MAX = 500
/** Maximum number of nodes queried at once, because each may need a new link. */
export const ASKED_AT_ONCE_MAX = 50
const ANSWER_CHARACTERS_MAX = 2_000_000

export function createAsking<A extends Answers>({
  callNode,
  catalog,
  clock,
  clusterId,
  onAsked = () => {},
  patienceMs = QUERY_TIMEOUT_MS,
  random,
}: AskingDeps): OwnAsking<A> {
  const standing = new Map<
    string,
    { readonly untilMs: number; readonly answer: Promise<unknown> }
  >()
  const caller = ownCaller(clusterId)

  const entryOf = (nodeId: string) =>
    catalog.functionsNamed(REPORT_FUNCTION).find(({ node_id }) => node_id === nodeId)

  async function call(nodeId: string, name: string, question: unknown): Promise<unknown> {
    const entry = entryOf(nodeId)
    if (entry === undefined) return undefined
    const parent = ownCall({ clock, random }, caller, REPORT_FUNCTION, patienceMs)
    try {
      const given = await callNode(
        entry,
        { args: [name, JSON.stringify(question ?? null)] },
        parent,
      )
      const answer = given instanceof RawJson ? given.parse() : given
      // A result that is not a string means that an intermediate node failed.
      return typeof answer === 'string' ? (JSON.parse(answer) ?? undefined) : undefined
    } catch {
      return undefined
    } finally {
      onAsked()
    }
  }

  function ask(nodeId: string, name: string, question?: unknown): Promise<unknown> {
    const key = JSON.stringify([nodeId, name, question])
    const nowMs = clock.monotonic()
    const known = standing.get(key)
    if (known !== undefined && nowMs < known.untilMs) return known.answer
    for (const [old, { untilMs }] of standing)
      if (nowMs >= untilMs || standing.size >= CACHE_ENTRIES_MAX) standing.delete(old)
    const answer = call(nodeId, name, question)
    standing.set(key, { untilMs: nowMs + CACHE_TTL_MS, answer })
    return answer
  }

  return {
    ask: ask as Asking<A>['ask'],
    forget: () => standing.clear(),
    askableNodes: () =>
      new Set(catalog.functionsNamed(REPORT_FUNCTION).map(({ node_id }) => node_id)),
    async askAll(nodeIds, name, question?: unknown) {
      const asked = nodeIds.slice(0, ASKED_AT_ONCE_MAX)
      const answers = await Promise.all(
        asked.map(async (nodeId) => ({ nodeId, answer: await ask(nodeId, name, question) })),
      )
      return answers.filter(({ answer }) => answer !== undefined) as never
    },
  }
}

/** Returns a client whose `askAll` leaves out no node, because it asks one batch after another. */
export function askingInBatches<A extends Answers>(asking: Asking<A>): Asking<A> {
  return {
    ...asking,
    async askAll(nodeIds, name, ...question) {
      const batches: (readonly unknown[])[] = []
      for (let at = 0; at < nodeIds.length; at += ASKED_AT_ONCE_MAX) {
        const some = nodeIds.slice(at, at + ASKED_AT_ONCE_MAX)
        batches.push(await asking.askAll(some, name, ...question))
      }
      return batches.flat() as never
    },
  }
}

/**
 * Returns the function through which other nodes query this one.
 * @param answers Resolves with the query handlers, or with undefined before the node has started.
 * @param about Tags that describe the node to the nodes that list it.
 */
export function reportFunction(
  answers: () => Promise<Answers | undefined>,
  about: readonly string[],
  authorize: NonNullable<FunctionOptions['authorize']>,
): SystemFunction {
  const options: FunctionOptions = {
    params: { name: 'str', question: 'str' },
    returns: 'str',
    withCall: true,
    tags: about,
    doc: { summary: 'What this node reports of itself to the dashboards of others, as JSON text.' },
    authorize,
  }
  return {
    name: REPORT_FUNCTION,
    async run({ caller }: Call, name: string, question: string): Promise<string> {
      const known = await answers()
      const answer =
        known !== undefined && Object.hasOwn(known, name) ? (known[name] as Answer) : undefined
      const text = JSON.stringify(
        (await answer?.(JSON.parse(question) as never, caller.viewerCluster)) ?? null,
      )
      return text.length > ANSWER_CHARACTERS_MAX ? 'null' : text
    },
    options,
  }
}

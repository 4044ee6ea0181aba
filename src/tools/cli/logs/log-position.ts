/** Remembers how far a follower has read each node, and what it has already been told. */
import type { LogCursor, LoggingNode } from '../../../core/wire/index.ts'
import { changeNotices, linesText, namesOf, stateNotices } from './log-notices.ts'
import type { Reading } from './log-source.ts'

/**
 * A node that has restarted lists its peers only after a while. The cursors of this many unlisted
 * nodes are kept, so that their lines are not printed again.
 */
const UNLISTED_MAX = 200

export class LogPosition {
  /** The latest answer of each node, the most recent last. */
  readonly #nodes = new Map<string, LoggingNode>()
  #answering: readonly LoggingNode[] | undefined
  #states: readonly string[] = []

  /** Undefined before the first answer. */
  get after(): Record<string, LogCursor> | undefined {
    if (this.#answering === undefined) return undefined
    return Object.fromEntries([...this.#nodes].map(([id, { cursor }]) => [id, cursor]))
  }

  /** Moves past an answer, and returns the notices that are new. */
  advance(reading: Reading): string[] {
    const { missing, nodes, omitted, remarks } = reading
    const before = this.#answering
    const notices: string[] = []
    const left = without(before ?? [], [...nodes, ...missing])
    const joined = without(nodes, before ?? [])
    if (left.length > 0) notices.push(`No longer in the fabric: ${namesOf(left)}.`)
    if (joined.length > 0) notices.push(`Following ${namesOf(reading.nodes)}.`)
    for (const node of nodes) {
      if (before) notices.push(...changeNotices(node, this.#nodes.get(node.node_id)))
      this.#nodes.delete(node.node_id)
      this.#nodes.set(node.node_id, node)
    }
    if (before && omitted > 0)
      notices.push(`Lost ${linesText(omitted)}, because too many came at once. Narrow the filter.`)
    const unlisted = without([...this.#nodes.values()], [...nodes, ...missing])
    for (const { node_id } of unlisted.slice(0, -UNLISTED_MAX)) this.#nodes.delete(node_id)
    this.#answering = nodes
    return [...notices, ...this.#news([...stateNotices(reading), ...remarks])]
  }

  /** Notes that a request has failed, and returns the notices that are new. */
  interrupt(reasons: readonly string[]): string[] {
    this.#answering = []
    return this.#news([...reasons, 'The stream is interrupted, and resumes when a node answers.'])
  }

  #news(states: readonly string[]): string[] {
    const news = states.filter((state) => !this.#states.includes(state))
    this.#states = states
    return news
  }
}

function without(
  nodes: readonly LoggingNode[],
  others: readonly { readonly node_id: string }[],
): LoggingNode[] {
  const ids = new Set(others.map(({ node_id }) => node_id))
  return nodes.filter(({ node_id }) => !ids.has(node_id))
}

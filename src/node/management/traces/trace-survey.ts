/** Asks the nodes of the fabric for one reader, and remembers what their answers lack. */
import type { MissingEvidence, NodeRow } from '../../../core/wire/index.ts'
import type { TimeRange } from '../../../observe/http-api/index.ts'
import { ASKED_AT_ONCE_MAX } from '../../host/index.ts'
import { type EarlierProcess, isMissingIn } from '../evidence/earlier-processes.ts'
import type { ListAnswer } from './own-traces.ts'
import type { StoredAnswers } from './stored-traces.ts'

type NodeAnswer = Pick<ListAnswer, 'droppedUntil' | 'isWithheld'>

export class TraceSurvey {
  /** The ids of the nodes that have answered every question so far. */
  readonly answered: Set<string>
  /** The processes whose spans have come from a storage, by instance id. */
  readonly stored = new Map<string, EarlierProcess>()
  readonly #storedLacks = new Map<string, MissingEvidence>()
  readonly #rows: readonly NodeRow[]
  readonly #clusterId: string
  /** The nodes that cannot answer such questions. */
  readonly #unable: readonly NodeRow[]
  readonly #withheld = new Set<NodeRow>()
  readonly #dropped = new Map<NodeRow, number>()

  /** @param isAskable Whether a node serves the questions of other nodes. */
  constructor(rows: readonly NodeRow[], clusterId: string, isAskable: (id: string) => boolean) {
    const running = rows.filter(({ status }) => status !== 'unavailable')
    this.#unable = running.filter((row) => !isAskable(row.node_id))
    this.#rows = running.filter((row) => isAskable(row.node_id))
    this.#clusterId = clusterId
    this.answered = new Set(this.#rows.map(({ node_id }) => node_id))
  }

  /** A node that has failed to answer is not asked again. */
  async ask<A extends NodeAnswer>(
    askOne: (row: NodeRow) => Promise<A | undefined>,
  ): Promise<[NodeRow, A][]> {
    const rows = this.#rows.filter(({ node_id }) => this.answered.has(node_id))
    const answers: [NodeRow, A][] = []
    const read = async (row: NodeRow): Promise<void> => {
      const answer = await askOne(row)
      if (answer === undefined) return void this.answered.delete(row.node_id)
      if (answer.isWithheld) this.#withheld.add(row)
      if (answer.droppedUntil) this.#dropped.set(row, answer.droppedUntil)
      answers.push([row, answer])
    }
    for (let at = 0; at < rows.length; at += ASKED_AT_ONCE_MAX)
      await Promise.all(rows.slice(at, at + ASKED_AT_ONCE_MAX).map(read))
    return answers
  }

  /** Notes what the stored answers lack, and returns them. */
  takeStored<A extends NodeAnswer>({ missing, processes }: StoredAnswers<A>): A[] {
    const note = (one: MissingEvidence) =>
      this.#storedLacks.set(JSON.stringify([one.node, one.what, one.reason, one.since]), one)
    for (const { answer, ...process } of processes) {
      const of = { node_id: process.node_id, node: process.name }
      this.stored.set(process.instance_id, process)
      if (answer.isWithheld) note({ ...of, what: 'details', reason: 'forbidden' })
    }
    for (const one of missing) note(one)
    return processes.map(({ answer }) => answer)
  }

  /** @param needsAttributes Whether the question has a filter by attribute. */
  missingOfStored(range: TimeRange, needsAttributes: boolean): MissingEvidence[] {
    const ofProcesses = [...this.stored.values()].flatMap(({ missing, name: node, node_id }) =>
      needsAttributes ? [{ node_id, node, what: 'details', reason: 'not_stored' }] : missing,
    )
    return [...this.#storedLacks.values(), ...ofProcesses].filter((one) => isMissingIn(one, range))
  }

  /** Says why the trace does not go on at a node that has sent no span for it. */
  whyEnded(nodeId: string): string {
    if (this.#unable.some((row) => row.node_id === nodeId)) return 'no_reports'
    return this.answered.has(nodeId) ? 'not_kept' : 'no_answer'
  }

  /** The nodes that need no gap, because they have answered or {@link missing} names them. */
  get accounted(): { readonly nodeId: string }[] {
    const unable = this.#unable.map(({ node_id }) => node_id)
    return [...this.answered, ...unable].map((nodeId) => ({ nodeId }))
  }

  /**
   * @param since What a node has dropped before this time does not matter.
   * @param withUnable False if the answer itself marks the nodes that cannot be asked.
   */
  missing(since: number, withUnable = true): MissingEvidence[] {
    const of = ({ name: node, node_id }: NodeRow, what: string, reason: string) => ({
      node_id,
      node,
      what,
      reason,
    })
    return [
      ...(withUnable ? this.#unable.map((row) => of(row, 'traces', 'no_reports')) : []),
      ...[...this.#dropped]
        .filter(([, until]) => until >= since)
        .map(([row, until]) => ({ ...of(row, 'traces', 'dropped'), until })),
      ...[...this.#withheld].map((row) =>
        of(row, 'details', row.cluster_id === this.#clusterId ? 'forbidden' : 'other_cluster'),
      ),
    ]
  }
}

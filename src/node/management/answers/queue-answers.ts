/**
 * Lists the queues of all nodes. Each node is asked for its own, and the last known state is shown
 * for nodes that do not respond in time.
 */

import type { Clock } from '../../../core/base/index.ts'
import type { Problem, QueueDetail, QueueRow } from '../../../core/wire/index.ts'
import type { ManagementViews } from '../../../observe/http-api/index.ts'
import { ASKED_AT_ONCE_MAX } from '../../host/index.ts'
import type { OwnQueue } from '../queues/queue-statistics.ts'
import { hasFault, mergedConsumers, mergedRow } from '../queues/replica-rows.ts'
import type { GoneQueues } from '../queues/unavailable-queues.ts'
import { type FabricSources, idsOf } from './fabric-sources.ts'

export function queueAnswers(
  sources: FabricSources,
  unavailable: GoneQueues,
  clock: Clock,
): Pick<ManagementViews, 'deadLetters' | 'messages' | 'queue' | 'queues'> {
  const { asking, details, others, problems, self } = sources
  const { clusterId, fabric, nodeId } = details
  const { catalog } = fabric

  /** Adds the id and the start of the problem that concerns the queue or causes its fault. */
  function withProblem<Row extends QueueRow>(row: Row): Row {
    const id = `${row.cluster_id}/${row.name}`
    const isAbout = (subjects: Problem['subjects']): boolean =>
      subjects.some((one) => one.kind === 'queue' && one.id === id)
    const problem = problems
      .present()
      .find(
        ({ consequences, subjects }) =>
          isAbout(subjects) || consequences.some((one) => isAbout(one.subjects)),
      )
    if (problem === undefined) return row
    const isFault = hasFault(row) && row.full_at === null
    return { ...row, problem_id: problem.id, since: isFault ? problem.since : row.since }
  }

  /**
   * Returns this node's answer if it has the queue, and otherwise that of the first other node that
   * responds.
   */
  async function firstAnswer<T>(
    cluster: string,
    queue: string,
    answerOf: (nodeId: string) => Promise<T | undefined>,
  ): Promise<T | undefined> {
    const holders = catalog.queues(queue, cluster).map(({ node_id }) => node_id)
    const own = cluster === clusterId ? [nodeId] : []
    for (const id of new Set([...own, ...holders])) {
      const answer = await answerOf(id)
      if (answer !== undefined) return answer
    }
    return undefined
  }

  return {
    messages(cluster, queue, limit, tags) {
      const asked = { queue, limit, after: '', error: null, tags }
      return firstAnswer(cluster, queue, (id) =>
        id === nodeId ? self.messages(asked) : asking.ask(id, 'messages', asked),
      )
    },
    deadLetters(cluster, queue, page) {
      const asked = { queue, ...page }
      return firstAnswer(cluster, queue, (id) =>
        id === nodeId ? self.deadLetters(asked) : asking.ask(id, 'deadLetters', asked),
      )
    },

    async queues() {
      const having = new Set(catalog.list('queues').map(({ node_id }) => node_id))
      const asked = idsOf(others(({ node_id }) => having.has(node_id)))
      const [own, answers] = await Promise.all([self.queues(), asking.askAll(asked, 'queues')])
      const answered = new Set([nodeId, ...answers.map((one) => one.nodeId)])
      const known = [...own, ...answers.flatMap(({ answer }) => answer)]
      unavailable.note(known)
      const rows = [...mergedQueues(known, clock.wall()), ...unavailable.rows(answered, known)]
      return {
        rows: rows.map(withProblem).sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)),
        asked: Math.min(asked.length, ASKED_AT_ONCE_MAX) + 1,
        answered: answered.size,
      }
    },

    async queue(cluster, name, at) {
      const isHere = cluster === clusterId && (at === undefined || at === nodeId)
      const own = isHere ? await self.queue(name) : undefined
      if (own !== undefined) return withProblem(await withShares(sources, own, clock))
      for (const { node_id: id } of catalog.queues(name, cluster)) {
        if (id === nodeId || (at !== undefined && at !== id)) continue
        const answer = await asking.ask(id, 'queue', name)
        if (answer !== undefined) return withProblem(await withShares(sources, answer, clock))
      }
      const last = unavailable.detail(cluster, name, at)
      return last && withProblem(last)
    },
  }
}

/** Completes one node's view of a queue with the shares of all nodes that serve it. */
async function withShares(
  { asking, details, others, self, table }: FabricSources,
  queue: QueueDetail,
  clock: Clock,
): Promise<QueueDetail> {
  const { cluster_id: cluster, name, nodes } = queue
  const entries = details.fabric.catalog.queues(name, cluster)
  const id = entries.find(({ node_id }) => node_id === nodes[0])?.metadata.shared_id
  if (id === undefined) return queue
  const asked = others((row) => entries.some(({ node_id }) => node_id === row.node_id))
  const [own, answers] = await Promise.all([
    self.queueShare(name),
    asking.askAll(idsOf(asked), 'queueShare', name),
  ])
  const shares = [own ?? [], answers.map(({ answer }) => answer)]
    .flat()
    .filter(({ row }) => row.shared_id === id)
  if (shares.length === 0) return queue
  const isUp = (node: string) => (table.row(node)?.status ?? 'unavailable') !== 'unavailable'
  const rows = shares.map(({ row }) => row)
  const consumers = mergedConsumers(queue.consumer_list, shares, isUp)
  return { ...queue, ...mergedRow(rows, clock.wall()), consumer_list: consumers }
}

const keyOf = ({ cluster_id, name, nodes }: QueueRow): string =>
  `${name}\n${cluster_id}\n${nodes[0]}`

function mergedQueues(all: readonly OwnQueue[], now: number): QueueRow[] {
  const alike = Map.groupBy(
    all,
    (row) => row.shared_id ?? JSON.stringify([row.cluster_id, row.name, row.nodes]),
  )
  return [...alike.values()].map((same) => mergedRow(same, now))
}

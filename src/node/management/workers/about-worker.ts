/** What the findings about the calls of a worker have in common. */
import { type Finding, faults, subjects } from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import type { Worker } from './known-workers.ts'

export interface Place {
  readonly clusterId: string
  /** The id of the node that judges, if it is one. */
  readonly nodeId?: string | undefined
}

const SUBJECTS_MAX = 3

/** @param named The queues that the summary names. */
export function aboutWorker(
  { latest, name }: Worker,
  named: readonly string[],
  { clusterId, nodeId }: Place,
): Pick<Finding, 'causes' | 'node' | 'nodes' | 'place' | 'subject' | 'subjects'> {
  return {
    node: nodeId ?? name,
    nodes: [],
    subject: name,
    // Two applications may give their workers the same name.
    place: `${clusterId} ${latest.queues[0] ?? ''}`,
    subjects: named.slice(0, SUBJECTS_MAX).map((queue) => ({
      ...subjects.queue(clusterId, queue),
      text: workflowOfQueue(queue) ?? queue,
    })),
    causes: latest.queues.flatMap((queue) => [
      faults.workerFailing(clusterId, queue),
      faults.consumersFailing(clusterId, queue),
    ]),
  }
}

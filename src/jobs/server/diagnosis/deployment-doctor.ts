/** Reports what previews and earlier deployments do to a database without `tracksDeployments`. */
import {
  commands,
  duration,
  type Examination,
  type FactsOf,
  type Finding,
  factsOf,
  partialRule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { workflowQueue } from '../../../core/wire/index.ts'

const { listOf, optional, record, text, time } = factsOf

const notice = record({
  /** `preview`, or `undone`, which also names a workflow and an event. */
  kind: text,
  deployment: text,
  workflow: optional(text),
  event: optional(text),
  at: time,
})
export type DeploymentNotice = FactsOf<typeof notice>

export const deploymentFacts = { deployment_notices: optional(listOf(notice)) }

export interface DeploymentFacts {
  readonly deployment_notices?: readonly DeploymentNotice[]
}

type Reader = Pick<
  Examination<DeploymentFacts>['nodes'][number],
  'cluster_id' | 'deployment_notices' | 'node_id' | 'wall_clock'
>

interface Readers {
  readonly nodes: readonly Reader[]
}

/** All replicas read the same notices. */
function noticesOf(exam: Readers, kind: 'preview' | 'undone') {
  const all = exam.nodes.flatMap((by) =>
    (by.deployment_notices ?? [])
      .filter((one) => one.kind === kind)
      .map(({ event = '', workflow = '', ...one }) => ({
        ...one,
        by,
        node: by.node_id,
        event,
        workflow,
      })),
  )
  return [...new Map(all.map((one) => [`${one.by.cluster_id}/${one.workflow}`, one])).values()]
}

function evidenceOf({ at, by, deployment }: ReturnType<typeof noticesOf>[number]): string[] {
  return [`${deployment}: did this ${duration(Math.max(0, by.wall_clock - at))} ago`]
}

const previewSharesDatabase = partialRule({
  code: 'preview_shares_database',
  find: (exam: Readers) => noticesOf(exam, 'preview'),
  severity: 'warning',
  subject: ({ by }) => by.cluster_id,
  since: ({ at }) => at,
  summary: () =>
    'A preview deployment has worked on this database, which no preview is known to have set up. It can run the work of production with the code of a branch, and change its triggers.',
  evidence: evidenceOf,
  remedy:
    "Give previews their own database, and set defaults: '0.8', which keeps them from taking work here. If this database is meant for previews, set deployment: { allowPreview: true }.",
  command: () => commands.workList,
})

const triggerUndone = partialRule({
  code: 'trigger_undone',
  find: (exam: Readers) => noticesOf(exam, 'undone'),
  severity: 'warning',
  subject: ({ by, workflow }) => `${by.cluster_id}/${workflow}`,
  subjects: ({ by, workflow }) => [subjects.queue(by.cluster_id, workflowQueue(workflow))],
  since: ({ at }) => at,
  summary: ({ event, workflow }) =>
    `An earlier deployment has undone the trigger of workflow '${workflow}' for event '${event}', so such events may have been lost.`,
  evidence: evidenceOf,
  remedy:
    "Unless this was a rollback, set defaults: '0.8', with which triggers belong to the current deployment. Send the events that had no effect again, with new ids.",
  command: ({ event }) => commands.eventList(event),
})

export const deploymentRules = [previewSharesDatabase, triggerUndone]

/** Applies the rules in a worker, which has none of the other facts of a node. */
export function deploymentFindings(reader: Reader): Finding[] {
  return deploymentRules.flatMap((one) => one.examine({ nodes: [reader] }))
}

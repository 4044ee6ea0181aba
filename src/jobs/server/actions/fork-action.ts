/** The action that forks a run. */
import { Type } from 'typebox'
import { type ActionOrder, actionsOn } from '../../../cluster/contract/index.ts'
import { planText } from '../jobs/fork-history.ts'
import type { QueueApi } from '../serving/queue-api.ts'
import { queueOf } from './queue-actions.ts'

interface ForkInput {
  readonly job_id: string
  readonly step: string
  readonly fork_id?: string
  readonly copy_signals?: boolean
  readonly replace?: boolean
}

const runId = (description: string) => Type.String({ description, pattern: '^[!-~]{1,128}$' })

export const forkAction = actionsOn<QueueApi>('queue')({
  name: 'job-fork',
  title: 'Fork',
  description: 'Start a new run that copies the earlier steps of a run, and repeats it from a step',
  done: 'asked to fork a run',
  permission: 'operate',
  input: {
    job_id: runId('Id of the original run'),
    step: Type.String({ description: 'Name of the first step that runs again', minLength: 1 }),
    fork_id: Type.Optional(runId('Id of the new run; default: a new id')),
    copy_signals: Type.Optional(
      Type.Boolean({ description: 'Also copy the signals that no copied step has taken' }),
    ),
    replace: Type.Optional(
      Type.Boolean({
        description: 'Take the id and the place of the original, and delete its later steps',
      }),
    ),
  },
  async preview(queues, order) {
    const { job_id: id, plan } = await fork(queues, order, { isDryRun: true })
    const { job_id: original, step } = order.input
    return plan === null
      ? `run ${id} of ${order.name} already is this fork, so nothing happens`
      : `run ${original} of ${order.name} is forked at step '${step}'. ${planText(plan)}`
  },
  async run(queues, order) {
    const { job_id: id, plan } = await fork(queues, order, { isDryRun: false })
    const { job_id: original, step } = order.input
    const summary = `run ${original} of ${order.name} was forked at step '${step}' ${id === original ? 'in its own place' : `as run ${id}`}`
    return {
      summary: plan === null ? summary : `${summary}. ${planText(plan)}`,
      ...(plan === null && !order.isResumed && { status: 'unchanged' as const }),
      details: { job_id: id, repeats: plan?.repeatCount },
    }
  },
})

/** With the id of the order as its default id, a run is forked once even if the action resumes. */
function fork(
  queues: QueueApi,
  { id, input, name }: ActionOrder<ForkInput>,
  { isDryRun }: { readonly isDryRun: boolean },
) {
  const {
    copy_signals: copiesSignals = false,
    fork_id = `fork-${id}`,
    job_id,
    replace: replaces = false,
    step,
  } = input
  const order = { step, id: fork_id, repeatKey: id, copiesSignals, replaces, isDryRun }
  return queues.service.jobs.fork(queueOf(queues, name), job_id, order)
}

/** The actions that erase everything with some tags, or one job. */
import { Type } from 'typebox'
import { type ActionOrder, actionsOn } from '../../../cluster/contract/index.ts'
import {
  CLEANUP_MS,
  type ErasureRequest,
  erasedText,
  targetText,
  unmatchedAdvice,
} from '../erasure/erasure-order.ts'
import { parseTagFilter } from '../front/tag-options.ts'
import type { QueueApi } from '../serving/queue-api.ts'

const cleanup_ms = Type.Optional(
  Type.Integer({
    description: `How long cancelled runs may clean up, in milliseconds; default: ${CLEANUP_MS.default}`,
    minimum: 0,
    maximum: CLEANUP_MS.max,
  }),
)

export const eraseActions = [
  actionsOn<QueueApi>('tags')({
    name: 'erase',
    title: 'Erase all',
    description:
      'Cancel and delete all runs, jobs, messages and schedules with these tags, with their descendants',
    done: 'used to erase data',
    input: { cleanup_ms },
    ...erasing(({ name }) => ({ tags: parseTagFilter('the action', name) })),
  }),
  actionsOn<QueueApi>('queue')({
    name: 'job-erase',
    title: 'Erase',
    description: 'Cancel and delete one run or job, with its descendants',
    done: 'asked to erase a job',
    input: {
      job_id: Type.String({ description: 'Id of the run or job', pattern: '^[!-~]{1,128}$' }),
      cleanup_ms,
    },
    ...erasing<{ readonly job_id: string }>(({ input, name }) => ({
      queue_name: name,
      job_id: input.job_id,
    })),
  }),
]

function erasing<Input>(targetOf: (order: ActionOrder<Input>) => ErasureRequest['target']) {
  type Order = ActionOrder<Input & { readonly cleanup_ms?: number }>
  function erase({ erasures }: QueueApi, order: Order, { isDryRun }: { isDryRun: boolean }) {
    const { actor, address, id, input } = order
    const cleanupMs = input.cleanup_ms ?? CLEANUP_MS.default
    return erasures.erase(
      id,
      { target: targetOf(order), cleanupMs, isDryRun, actor, address },
      { isRecorded: true },
    )
  }
  return {
    permission: 'administer',
    calls: ['queue_erase'],
    confirm: true,
    // An erasure continues by itself after a crash, and then spares the runs that are newer.
    endsWithProcess: true,
    async preview(queues: QueueApi, order: Order) {
      const found = await erase(queues, order, { isDryRun: true })
      return `Erasing ${targetText(targetOf(order))} deletes ${erasedText(found)}${unmatchedAdvice(targetOf(order), found)}`
    },
    async run(queues: QueueApi, order: Order) {
      const erased = await erase(queues, order, { isDryRun: false })
      const outcome = Object.values(erased).some((count) => count > 0)
        ? `was erased: ${erasedText(erased)}`
        : `was not found, so nothing was erased${unmatchedAdvice(targetOf(order), erased)}`
      return { summary: `${targetText(targetOf(order))} ${outcome}`, details: erased }
    },
  } as const
}

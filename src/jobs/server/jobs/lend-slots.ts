/** Tells a run which open runs wait for it. See rule 3 in slot-store.ts. */
import { LENDERS_MAX, LENDERS_SIGNAL, type Lender, type LendersSignal } from '../../wire/index.ts'
import { isMessageId } from '../front/config.ts'
import { JobArgumentError } from '../front/jobs/job-errors.ts'
import type { Queue } from '../front/queue.ts'

/**
 * The queue notes the lenders that have one of its own slots. The run itself learns of all of them,
 * because its children may need the others.
 * @param key A key for that signal.
 */
export async function lendSlots(
  { jobs, name }: Queue,
  id: string,
  { lenders, relay }: LendersSignal,
  key: string,
): Promise<void> {
  const own = lenders.filter(({ job_id, queue_name }) => queue_name === name && job_id !== id)
  const job = own.length > 0 ? await jobs.stored(id) : undefined
  const fitting = own.filter(({ fair_key }) => fair_key === job?.key)
  // The signal comes first, so that a run which borrows a slot does not have to be woken for it.
  if (lenders.length === 0 || lenders.length > fitting.length) {
    const value = JSON.stringify({ relay, lenders })
    await jobs.signals.add(id, { key, name: LENDERS_SIGNAL, value }, 'node')
  }
  if (fitting.some(({ job_id }) => job_id === null)) await jobs.slots.admit(id)
  else if (lenders.length === 0 || fitting.length > 0) await jobs.slots.lend(id, relay, fitting)
}

/** @throws JobArgumentError */
export function checkedLenders(queue: string, relay: string, given: readonly unknown[]): Lender[] {
  if (!isMessageId(relay)) throw new JobArgumentError(queue, 'relay', 'the id of a job')
  const wanted = `a list of at most ${LENDERS_MAX} runs, each as {queue_name, job_id, fair_key, is_firm}`
  if (given.length > LENDERS_MAX) throw new JobArgumentError(queue, 'lenders', wanted)
  return given.map((one) => {
    const { fair_key, is_firm, job_id, queue_name } = (one ?? {}) as Partial<Lender>
    const hasNames = typeof queue_name === 'string' && typeof fair_key === 'string'
    if (!hasNames || typeof is_firm !== 'boolean' || !(job_id === null || isMessageId(job_id)))
      throw new JobArgumentError(queue, 'lenders', wanted)
    return { queue_name, job_id, fair_key: fair_key.toWellFormed(), is_firm }
  })
}

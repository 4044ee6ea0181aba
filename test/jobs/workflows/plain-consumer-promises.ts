/** What a run promises to a worker that uses the wire functions, on every kind of storage. */
import { expect, it } from 'vitest'
import type { RunContext } from '../../../src/index.ts'
import type { JobHistoryPage, StepRecord } from '../../../src/jobs/wire/index.ts'
import { define, sender } from './flows.ts'

const ONE_DELIVERY = { queue: { maxRetries: 0 } }

/** Starts a run, and receives it without executing it. */
async function receivedRun() {
  const flow = await define(() => null, ONE_DELIVERY)
  await flow.stop()
  const run = await flow.start(null)
  const ask = (fun: string, kwargs: object) =>
    sender.callWith({ kwargs: { queue_name: flow.queue, ...kwargs } }, fun)
  const asWorker = (fun: string, kwargs: object) => ask(fun, { subscriber_id: 'plain', ...kwargs })
  await asWorker('queue_receive', { wait_seconds: 20 })
  const redrive = async (rejection: object = {}) => {
    await asWorker('queue_nack', { message_id: run.id, ...rejection })
    await expect(run.result()).rejects.toThrow()
    await sender.queues.redrive(flow.queue)
  }
  return { ask, asWorker, flow, redrive, run }
}

export function plainConsumerPromises(): void {
  it('are acknowledged in a batch by a worker that sends null for the token', async () => {
    const { asWorker, run } = await receivedRun()
    const answer = await asWorker('queue_ack_many', { messages: [[run.id, 1, null]] })
    expect(answer).toEqual({ not_acknowledged: [] })
  })

  it('keep the old path after a redrive, because they may have been inside a step', async () => {
    const { flow, redrive, run } = await receivedRun()
    await redrive()
    const charge = (run: RunContext) => {
      const name = run.patched('provider') ? 'charge-new' : 'charge-old'
      return run.step(name, () => name)
    }
    await define(charge, ONE_DELIVERY, flow.name)
    expect(await run.result()).toBe('charge-old')
  })

  it.each([
    [{ generation: 7 }, true, [['interrupted', 7]]],
    [{ result: { generation: 7, text: '\0' } }, true, [['interrupted', undefined]]],
    [{}, false, []],
  ])('get the right note at a redrive after %j, requeue %s', async (first, requeue, notes) => {
    const { ask, asWorker, redrive, run } = await receivedRun()
    const records = JSON.stringify([{ ...first, name: 'first', started_at: 0, at: 0 }])
    await asWorker('queue_job_step', { job_id: run.id, attempt: 1, place: 0, records })
    await redrive({ requeue })
    const page = (await ask('queue_job_history', { job_id: run.id, steps: 1 })) as JobHistoryPage
    const added = page.steps.flatMap((list) => JSON.parse(list) as StepRecord[])
    expect(added.map(({ generation, note }) => [note, generation])).toEqual(notes)
  })
}

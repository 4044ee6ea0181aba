/** Sends a signal to a run, at once or in the application's transaction. */
import type { DefaultFlags, Env } from '../../core/base/index.ts'
import { lacksArgument } from '../client/consumer-calls.ts'
import { onceMoved } from '../client/job-handle.ts'
import { insertPrepared, PREPARED_FOR } from '../client/transactional-send.ts'
import type { JobState } from '../wire/browser.ts'
import type { WorkerClient } from './worker.ts'

interface SignalArguments {
  readonly queue_name: string
  readonly job_id: string
  readonly signal_id: string
  readonly name: string
  readonly value: unknown
}

/** Resolves with the state that the run had. A failed run that refuses the signal is `removed`. */
export async function sendSignal(
  env: Env,
  client: Pick<WorkerClient, 'callWith'> & { readonly flags: DefaultFlags },
  signal: SignalArguments,
  transaction: Parameters<typeof insertPrepared>[0] | undefined,
): Promise<JobState | 'full'> {
  async function send(more: object): Promise<JobState | 'full'> {
    const request = {
      kwargs: { ...signal, ...more },
      idempotent: true,
      [PREPARED_FOR]: transaction,
    }
    if (transaction === undefined) {
      const answer = await onceMoved(env, () => client.callWith(request, 'queue_job_signal'))
      return (answer as { readonly state: JobState }).state
    }
    const prepared = await client.callWith(request, 'queue_job_prepare_signal')
    return (await insertPrepared(transaction, 'signal_prepared', signal.queue_name, prepared)) as
      | JobState
      | 'full'
  }

  const state = await send({})
  if (state !== 'removed' || client.flags.refusesSignalsToFailedRuns) return state
  // Earlier releases refuse this argument, so only a signal that was refused carries it.
  return send({ keep_for_retry: true }).catch((error: unknown) => {
    if (lacksArgument(error, 'keep_for_retry')) return state
    throw error
  })
}

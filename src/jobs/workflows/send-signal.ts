/** Sends a signal to a run, at once or in the application's transaction. */
import type { Env } from '../../core/base/index.ts'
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

interface SignalAnswer {
  readonly state: JobState
  readonly now_ms?: number
}

/** Resolves with the state that the run had. A failed run that refuses the signal is `removed`. */
export async function sendSignal(
  env: Env,
  client: Pick<WorkerClient, 'callWith'>,
  signal: SignalArguments,
  transaction: Parameters<typeof insertPrepared>[0] | undefined,
): Promise<JobState | 'full'> {
  const sentMs = env.clock.monotonic()
  function call(fun: string, more: object = {}): Promise<unknown> {
    const kwargs = { ...signal, ...more }
    const request = { kwargs, idempotent: true, [PREPARED_FOR]: transaction }
    return client.callWith(request, fun)
  }

  if (transaction !== undefined) {
    const prepared = await call('queue_job_prepare_signal')
    const state = await insertPrepared(transaction, 'signal_prepared', signal.queue_name, prepared)
    return state as JobState | 'full'
  }

  const ask = (more: object) =>
    onceMoved(env, () => call('queue_job_signal', more)) as Promise<SignalAnswer>
  const answer = await ask({ age_ms: 0 })
  if (answer.now_ms === undefined) return answer.state
  // The successor of a kept run asks for the signal's age. See `NewJobSignal.sent`.
  const ageMs = Math.floor(env.clock.monotonic() - sentMs)
  return (await ask({ age_ms: ageMs, seen_ms: answer.now_ms })).state
}

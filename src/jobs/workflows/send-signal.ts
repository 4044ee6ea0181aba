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

interface SignalAnswer {
  readonly state: JobState
  readonly now_ms?: number
}

/** Resolves with the state that the run had. A failed run that refuses the signal is `removed`. */
export async function sendSignal(
  env: Env,
  client: Pick<WorkerClient, 'callWith'> & { readonly flags: DefaultFlags },
  signal: SignalArguments,
  transaction: Parameters<typeof insertPrepared>[0] | undefined,
): Promise<JobState | 'full'> {
  const sentMs = env.clock.monotonic()
  function call(fun: string, more: object): Promise<unknown> {
    const kwargs = { ...signal, ...more }
    const request = { kwargs, idempotent: true, [PREPARED_FOR]: transaction }
    return client.callWith(request, fun)
  }

  const ask = (more: object) =>
    onceMoved(env, () => call('queue_job_signal', more)) as Promise<SignalAnswer>

  /** The successor of a kept run asks for the signal's age. See `NewJobSignal.sent`. */
  async function askWithAge(more: object): Promise<SignalAnswer> {
    try {
      const answer = await ask({ ...more, age_ms: 0 })
      if (answer.now_ms === undefined) return answer
      const ageMs = Math.floor(env.clock.monotonic() - sentMs)
      return await ask({ ...more, age_ms: ageMs, seen_ms: answer.now_ms })
    } catch (error) {
      if (lacksArgument(error, 'age_ms')) return ask(more)
      throw error
    }
  }

  async function send(more: object): Promise<JobState | 'full'> {
    if (transaction === undefined)
      return (await (client.flags.keepsFailedRuns ? askWithAge(more) : ask(more))).state
    const prepared = await call('queue_job_prepare_signal', more)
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

/**
 * Keeps a list of runs up to date by reading it again. No request waits at a node, so any replica
 * can answer the next one, a serverless function ends at once, and the runs of other users cause no
 * wake-up.
 */
import type { RunPage } from '../../client.ts'
import { backoffMs, type LiteEnv, pause } from '../../core/base/index.ts'
import { ClientClosedError } from '../../core/client/errors.ts'
import { RPC_CODES, RpcError, thrownClassOf } from '../../core/wire/browser.ts'
import type { RunsView } from './runs-api.ts'
import type { Feed } from './use-live.ts'

export interface ListingClient {
  call(fun: string, query: object): Promise<unknown>
}

/** The pause grows by a step with each answer that brings no change. */
const PAUSE_MS = { min: 1_000, step: 100, max: 3_000 }
const BACKOFF = { initialMs: 1_000, maxMs: 15_000 }
const BAD_REQUEST = 400

/** Resolves when the feed's signal aborts, or when the list has been refused. */
export async function followRuns(
  { client, signal, update }: Feed<RunsView, ListingClient>,
  { random, timers }: Pick<LiteEnv, 'random' | 'timers'>,
  query: object,
): Promise<void> {
  let shown: string | undefined
  let failures = 0
  let pauseMs = 0
  while (!signal.aborted) {
    try {
      const page = (await client.call('queue_run_list', query)) as RunPage
      const runs = page.runs.map(({ tags: _, ...row }) => row)
      const text = JSON.stringify(runs)
      const isNews = text !== shown || failures > 0
      if (isNews) update(() => ({ runs, error: undefined }))
      pauseMs = isNews ? PAUSE_MS.min : Math.min(PAUSE_MS.max, pauseMs + PAUSE_MS.step)
      shown = text
      failures = 0
    } catch (error) {
      if (isFinal(error)) return update(() => ({ runs: undefined, error: error as Error }))
      update(() => ({ error: error as Error }))
      pauseMs = backoffMs(BACKOFF, ++failures, random.next())
    }
    await pause(timers, pauseMs, signal)
    while (isTabHidden() && !signal.aborted) await pause(timers, PAUSE_MS.min, signal)
  }
}

function isFinal(error: unknown): boolean {
  if (!(error instanceof RpcError)) return error instanceof ClientClosedError
  const isInvalid = error.rpcCode === BAD_REQUEST || thrownClassOf(error) === 'JobArgumentError'
  return isInvalid || error.rpcCode === RPC_CODES.forbidden
}

function isTabHidden(): boolean {
  return (globalThis as { document?: { hidden: boolean } }).document?.hidden === true
}

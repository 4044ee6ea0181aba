/** The one mechanism behind the hooks: state that a client keeps up to date while it is mounted. */
import { useEffect, useMemo, useRef, useState } from 'react'
import { backoffMs, type Cancel, type Clock } from '../../core/base/index.ts'
import { OperationRefusedError, RequestTimeoutError } from '../../core/client/errors.ts'
import type { Provided } from './use-client.ts'
import { useLatest } from './use-latest.ts'

interface View {
  readonly error: Error | undefined
}

export interface Feed<V, C> {
  readonly client: C
  readonly clock: Clock
  /** Aborts when the component unmounts, is hidden or asks for something else. */
  readonly signal: AbortSignal
  /** Changes the state. It does nothing once the signal has aborted. */
  update(change: (view: V) => Partial<V>): void
  /** Ends the subscription when the signal aborts, or now if it has aborted already. */
  own(subscription: { unsubscribe(): Promise<void> }): void
}

export interface Views<V> {
  readonly initial: V
  /** The members that lose their value when following stops. The error always does. */
  readonly stopped?: Partial<V>
}

const BACKOFF = { initialMs: 1_000, maxMs: 30_000 }

/**
 * @param key Identifies what is followed. The state starts afresh when it or the provider's login
 *   changes, but not when React runs the effect again. Nothing is followed while it is undefined.
 * @param follow Starts following. If it rejects or reports an error, it is called again after the
 *   next reconnect. After a temporary refusal or a timeout, it is called again after a back-off.
 */
export function useLive<V extends View, C>(
  { connection: { client, state }, target }: Provided<C>,
  key: string | undefined,
  { initial, stopped }: Views<V>,
  follow: (feed: Feed<V, C>) => Promise<void>,
): V {
  const [retries, setRetries] = useState(0)
  // Only effects use this copy of the view, which outlasts them. A render reads `known`.
  const source = useMemo(() => ({ target, key, view: initial }), [target, key, initial])
  const [known, setKnown] = useState<{ source: object; view: V }>()
  const latest = useLatest({ follow, stopped })

  // biome-ignore lint/correctness/useExhaustiveDependencies: A change of `retries` starts again.
  useEffect(() => {
    if (client === undefined || source.key === undefined) return undefined
    const { clock, random, timers } = source.target.env()
    const stop = new AbortController()
    const { signal } = stop
    /** The error of the previous attempt, which is shown until an attempt succeeds. */
    let failure: Error | undefined
    let cancelRetry: Cancel | undefined
    const feed: Feed<V, C> = {
      client,
      clock,
      signal,
      update(change) {
        if (signal.aborted) return
        source.view = { ...source.view, ...change(source.view) }
        setKnown({ source, view: source.view })
      },
      own(subscription) {
        // If this fails, the connection is gone, and the subscription with it.
        const end = (): void => void subscription.unsubscribe().catch(() => {})
        if (signal.aborted) end()
        else signal.addEventListener('abort', end)
        if (failure !== undefined && source.view.error === failure) show(undefined)
      },
    }
    const show = (error: Error | undefined): void => feed.update(() => ({ error }) as Partial<V>)
    function attempt(failures: number): void {
      // Strict Mode unmounts at once, and that first mount should not send a request.
      Promise.resolve()
        .then(() => (signal.aborted ? undefined : latest.current.follow(feed)))
        .catch((error: Error) => {
          failure = error
          show(error)
          if (signal.aborted || !mayPass(error)) return
          const delayMs = backoffMs(BACKOFF, failures + 1, random.next())
          cancelRetry = timers.after(delayMs, () => attempt(failures + 1))
        })
    }
    attempt(0)
    return () => {
      if (source.view !== initial)
        feed.update(() => ({ ...latest.current.stopped, error: undefined }) as Partial<V>)
      stop.abort()
      cancelRetry?.()
    }
  }, [source, client, retries, latest, initial])

  const view = known?.source === source ? known.view : initial
  const previousState = useRef(state)
  useEffect(() => {
    const isBack = state === 'connected' && previousState.current !== 'connected'
    previousState.current = state
    if (isBack && view.error !== undefined) setRetries((count) => count + 1)
  }, [state, view.error])
  return view
}

function mayPass(error: unknown): boolean {
  return error instanceof OperationRefusedError
    ? error.isTemporary
    : error instanceof RequestTimeoutError
}

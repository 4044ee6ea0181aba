/** The one mechanism behind the hooks: state that a client keeps up to date while it is mounted. */
import { useEffect, useMemo, useRef, useState } from 'react'
import type { Client } from '../client/index.ts'
import type { Connection } from './hooks-api.ts'
import { useLatest } from './use-latest.ts'

interface View {
  readonly error: Error | undefined
}

export interface Feed<V> {
  readonly client: Client
  /** Aborts when the component unmounts or asks for something else. */
  readonly signal: AbortSignal
  /** Changes the state. It does nothing once the signal has aborted. */
  update(change: (view: V) => Partial<V>): void
  /** Ends the subscription when the signal aborts, or now if it has aborted already. */
  own(subscription: { unsubscribe(): Promise<void> }): void
}

/**
 * @param key Identifies what is followed. The state starts afresh when it changes, and nothing is
 *   followed while it is undefined.
 * @param follow Starts following. If it rejects or reports an error, it is called again after the
 *   next reconnect.
 */
export function useLive<V extends View>(
  { client, state }: Connection<Client>,
  key: string | undefined,
  initial: V,
  follow: (feed: Feed<V>) => Promise<void>,
): V {
  const [retries, setRetries] = useState(0)
  const source = useMemo(() => ({ client, key, retries }), [client, key, retries])
  const [known, setKnown] = useState<{ source: object; view: V }>()
  const latest = useLatest({ follow, initial })

  useEffect(() => {
    if (source.client === undefined || source.key === undefined) return undefined
    const stop = new AbortController()
    const { signal } = stop
    let view = latest.current.initial
    const feed: Feed<V> = {
      client: source.client,
      signal,
      update(change) {
        if (signal.aborted) return
        view = { ...view, ...change(view) }
        setKnown({ source, view })
      },
      own(subscription) {
        // If this fails, the connection is gone, and the subscription with it.
        const end = (): void => void subscription.unsubscribe().catch(() => {})
        if (signal.aborted) end()
        else signal.addEventListener('abort', end)
      },
    }
    // Strict Mode unmounts at once, and that first mount should not send a request.
    Promise.resolve()
      .then(() => (signal.aborted ? undefined : latest.current.follow(feed)))
      .catch((error: Error) => feed.update(() => ({ error }) as Partial<V>))
    return () => stop.abort()
  }, [source, latest])

  const view = known?.source === source ? known.view : initial
  const previousState = useRef(state)
  useEffect(() => {
    const isBack = state === 'connected' && previousState.current !== 'connected'
    previousState.current = state
    if (isBack && view.error !== undefined) setRetries((count) => count + 1)
  }, [state, view.error])
  return view
}

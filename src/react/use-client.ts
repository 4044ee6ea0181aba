/** Owns the connection of a provider. */
import { useEffect, useMemo, useState } from 'react'
import { backOff, createRealEnv, silentLog } from '../base/index.ts'
import {
  type Client,
  type ClientOptions,
  connect,
  InvalidOptionError,
  InvalidUrlError,
} from '../client/index.ts'
import type { Connection } from './hooks-api.ts'
import { useLatest } from './use-latest.ts'

const CONNECTING: Connection<Client> = { state: 'connecting', error: undefined, client: undefined }

export function useClient(options: ClientOptions): Connection<Client> {
  const latest = useLatest(options)
  const { authToken, url } = options
  const fixedToken = typeof authToken === 'function' ? FROM_FUNCTION : authToken
  // State belongs to one target, so that no render shows the client of the previous user or URL.
  const target = useMemo(() => ({ url, fixedToken }), [url, fixedToken])
  const [known, setKnown] = useState<{ target: object; connection: Connection<Client> }>()
  useEffect(() => {
    const stop = new AbortController()
    const report = (connection: Connection<Client>): void => {
      if (!stop.signal.aborted) setKnown({ target, connection })
    }
    keepConnected(() => latest.current, report, stop.signal).catch((error: Error) =>
      report({ state: 'closed', error, client: undefined }),
    )
    return () => {
      stop.abort()
      setKnown(undefined)
    }
  }, [target, latest])
  return known?.target === target ? known.connection : CONNECTING
}

const FROM_FUNCTION = Symbol('token from a function')

/**
 * Repeats the first connection attempt until it succeeds. From then on the client reconnects by
 * itself. Rejects if the options are invalid, or when the signal aborts.
 */
async function keepConnected(
  current: () => ClientOptions,
  report: (connection: Connection<Client>) => void,
  signal: AbortSignal,
): Promise<void> {
  // Strict Mode unmounts at once, and that first mount should not open a socket.
  await Promise.resolve()
  for (let failures = 1; !signal.aborted; failures++) {
    const options = current()
    let client: Client | undefined
    try {
      client = await connect({
        ...options,
        url: socketUrl(options.url),
        authToken: renewing(options, current),
        onState(state, cause) {
          if (client !== undefined) report({ state, error: cause, client })
          current().onState?.(state, cause)
        },
      })
    } catch (error) {
      const isFinal = error instanceof InvalidOptionError || error instanceof InvalidUrlError
      if (isFinal || options.reconnect === false) throw error
      report({ state: 'disconnected', error: error as Error, client: undefined })
      await backOff(options.env ?? createRealEnv({ log: silentLog }), failures, signal)
      continue
    }
    const opened = client
    if (signal.aborted) return opened.close()
    signal.addEventListener('abort', () => void opened.close())
    return report({ state: opened.state, error: undefined, client: opened })
  }
}

/** A token function is looked up for each use, because every render may bring a new one. */
function renewing(
  { authToken }: ClientOptions,
  current: () => ClientOptions,
): ClientOptions['authToken'] {
  if (typeof authToken !== 'function') return authToken
  return (...given) => {
    const newest = current().authToken
    return (typeof newest === 'function' ? newest : authToken)(...given)
  }
}

function socketUrl(url: string): string {
  const page = (globalThis as { location?: { href: string } }).location
  if (page === undefined || typeof url !== 'string' || !url.startsWith('/')) return url
  return new URL(url, page.href).href.replace(/^http/, 'ws')
}

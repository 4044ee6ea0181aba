/** Owns the connection of a provider. */
import { useEffect, useMemo, useState } from 'react'
import {
  type Client,
  type ClientOptions,
  connect,
  connectWith,
  InvalidOptionError,
  InvalidUrlError,
} from '../../client.ts'
import { backOff, createRealEnv, type Env, silentLog } from '../../core/base/index.ts'
import { dialOverHttp } from '../../core/client/http-connection.ts'
import type { Connection, ProviderProps } from './hooks-api.ts'
import { useLatest } from './use-latest.ts'

export const CONNECTING: Connection<Client> = {
  state: 'connecting',
  error: undefined,
  client: undefined,
}

/** What a provider passes to the hooks below it. */
export interface Provided {
  readonly connection: Connection<Client>
  /**
   * Stands for the URL and the login. It outlasts the client, which is closed while React hides the
   * provider.
   */
  readonly target: { env(): Env }
}

type Options = ClientOptions & Pick<ProviderProps, 'transport'>

export function useClient(options: Options): Provided {
  const latest = useLatest(options)
  const { authToken, transport, url } = options
  const fixedToken = typeof authToken === 'function' ? FROM_FUNCTION : authToken
  // State belongs to one target, so that no render shows the client of the previous user or URL.
  const target = useMemo(
    () => ({ url, transport, fixedToken, env: () => envOf(latest.current) }),
    [url, transport, fixedToken, latest],
  )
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
  const connection = known?.target === target ? known.connection : CONNECTING
  return useMemo(() => ({ connection, target }), [connection, target])
}

function envOf({ env }: ClientOptions): Env {
  return env ?? createRealEnv({ log: silentLog })
}

const FROM_FUNCTION = Symbol('token from a function')

/**
 * Repeats the first connection attempt until it succeeds. From then on the client reconnects by
 * itself. Rejects if the options are invalid, or when the signal aborts.
 */
async function keepConnected(
  current: () => Options,
  report: (connection: Connection<Client>) => void,
  signal: AbortSignal,
): Promise<void> {
  // Strict Mode unmounts at once, and that first mount should not open a socket.
  await Promise.resolve()
  for (let failures = 1; !signal.aborted; failures++) {
    const options = current()
    let client: Client | undefined
    try {
      client = await connectBy({
        ...options,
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
      await backOff(envOf(options), failures, signal)
      continue
    }
    const opened = client
    if (signal.aborted) return opened.close()
    signal.addEventListener('abort', () => void opened.close())
    return report({ state: opened.state, error: undefined, client: opened })
  }
}

function connectBy({ transport = 'websocket', ...options }: Options): Promise<Client> {
  if (transport === 'websocket') return connect({ ...options, url: socketUrl(options.url) })
  if (transport !== 'http')
    throw new InvalidOptionError(`transport must be 'http' or 'websocket', got ${transport}`)
  return connectWith(dialOverHttp(options.authToken), { ...options, authToken: undefined })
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

/** Owns the connection of a provider. */
import { useEffect, useMemo, useState } from 'react'
import type { Client, ClientOptions, Job, JobOwner } from '../../client.ts'
import { backOff, createLiteEnv, type LiteEnv, silentLog } from '../../core/base/index.ts'
import { dialOverHttp } from '../../core/client/http-connection.ts'
import type { Dial } from '../../core/client/options.ts'
import { dialNativeWebSocket, InvalidUrlError } from '../../core/transport/browser.ts'
import { InvalidOptionError } from '../../core/wire/browser.ts'
import type { Connection, ProviderProps } from './hooks-api.ts'
import { useLatest } from './use-latest.ts'

/** What the hooks need from a client. */
export interface HookClient extends Pick<Client, 'close' | 'state' | 'subscribe'> {
  job(queue: string, id: string, owner?: JobOwner): Job
}

/** Connects one kind of client. Only the kind that an application chooses gets into its bundle. */
export type Open<C> = (dial: Dial, options: ClientOptions) => Promise<C>

export const CONNECTING: Connection<never> = {
  state: 'connecting',
  error: undefined,
  client: undefined,
}

/** What a provider passes to the hooks below it. */
export interface Provided<C = HookClient> {
  readonly connection: Connection<C>
  /**
   * Stands for the URL and the login. It outlasts the client, which is closed while React hides the
   * provider.
   */
  readonly target: { env(): LiteEnv }
}

type Options = ClientOptions & Pick<ProviderProps, 'transport'>

export function useClient<C extends HookClient>(open: Open<C>, options: Options): Provided<C> {
  const latest = useLatest(options)
  const { authToken, transport, url } = options
  const fixedToken = typeof authToken === 'function' ? FROM_FUNCTION : authToken
  // State belongs to one target, so that no render shows the client of the previous user or URL.
  const target = useMemo(
    () => ({ url, transport, fixedToken, env: () => envOf(latest.current) }),
    [url, transport, fixedToken, latest],
  )
  const [known, setKnown] = useState<{ target: object; connection: Connection<C> }>()
  useEffect(() => {
    const stop = new AbortController()
    const report = (connection: Connection<C>): void => {
      if (!stop.signal.aborted) setKnown({ target, connection })
    }
    keepConnected(open, () => latest.current, report, stop.signal).catch((error: Error) =>
      report({ state: 'closed', error, client: undefined }),
    )
    return () => {
      stop.abort()
      setKnown(undefined)
    }
  }, [open, target, latest])
  const connection = known?.target === target ? known.connection : CONNECTING
  return useMemo(() => ({ connection, target }), [connection, target])
}

function envOf({ env }: ClientOptions): LiteEnv {
  return env ?? createLiteEnv({ log: silentLog })
}

const FROM_FUNCTION = Symbol('token from a function')

/**
 * Repeats the first connection attempt until it succeeds. From then on the client reconnects by
 * itself. Rejects if the options are invalid, or when the signal aborts.
 */
async function keepConnected<C extends HookClient>(
  open: Open<C>,
  current: () => Options,
  report: (connection: Connection<C>) => void,
  signal: AbortSignal,
): Promise<void> {
  // Strict Mode unmounts at once, and that first mount should not open a socket.
  await Promise.resolve()
  for (let failures = 1; !signal.aborted; failures++) {
    const options = current()
    let client: C | undefined
    try {
      client = await connectBy(open, {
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

function connectBy<C>(open: Open<C>, { transport = 'websocket', ...options }: Options): Promise<C> {
  if (transport === 'websocket')
    return open(dialNativeWebSocket, { ...options, url: socketUrl(options.url) })
  if (transport !== 'http')
    throw new InvalidOptionError(`transport must be 'http' or 'websocket', got ${transport}`)
  return open(dialOverHttp(options.authToken), { ...options, authToken: undefined })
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

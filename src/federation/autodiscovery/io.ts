/** The I/O that sources use: HTTP, DNS and files. Every operation is limited in time and size. */
import { lookup, Resolver } from 'node:dns/promises'
import { isIP } from 'node:net'
import { asOwnRequest, describeThrown, hostForUrl } from '../../core/base/index.ts'
import { FileError, readTextFile } from '../../core/files/index.ts'
import { SourceError } from './source.ts'
import { type SrvRecord, srvOverTcp } from './srv-over-tcp.ts'

// These are loaded without `import`, because importing node:http also loads the client behind
// `fetch`, which takes 20 ms.
const { request: requestHttp } = process.getBuiltinModule('node:http')
const { request: requestHttps } = process.getBuiltinModule('node:https')

export type SourceIo = typeof sourceIo

export interface HttpAsk {
  readonly signal: AbortSignal
  readonly method?: 'GET' | 'POST' | 'PUT' | 'DELETE'
  /** Request headers. Those with an undefined value are omitted. */
  readonly headers?: Readonly<Record<string, string | undefined>>
  /** The request body, which is sent as JSON. */
  readonly body?: object | undefined
  /** A PEM file of certificate authorities to trust instead of the system's. */
  readonly caFile?: string | null | undefined
  /** The request timeout. Defaults to {@link ANSWER_MS_MAX}. */
  readonly timeoutMs?: number
  /**
   * For streaming responses, returns true once enough has been received. The response is then cut
   * off.
   */
  isEnough?(text: string): boolean
}

export interface HttpAnswer {
  readonly status: number
  readonly headers: Readonly<Record<string, unknown>>
  readonly text: string
}

export interface DnsAsk {
  readonly signal: AbortSignal
  /** The name server, as `ADDRESS:PORT`. By default, the system's name servers are used. */
  readonly server?: string | undefined
  readonly timeoutMs?: number | undefined
  readonly useTcp?: boolean | undefined
}

export const ANSWER_MS_MAX = 10_000
/** The maximum response size. A list of a thousand clusters needs less than a tenth of it. */
const ANSWER_BYTES_MAX = 16 * 1024 * 1024
const DNS_MS_MAX = 2_000

export const sourceIo = {
  /**
   * Makes an HTTP request. A response with an error status is returned like any other.
   * @throws {SourceError} If no complete response arrives.
   */
  async request(url: string, ask: HttpAsk): Promise<HttpAnswer> {
    const { caFile, signal, timeoutMs = ANSWER_MS_MAX } = ask
    const ca = caFile ? await sourceIo.read(caFile) : undefined
    const deadline = AbortSignal.timeout(timeoutMs)
    const send = () => exchange(url, ask, ca, AbortSignal.any([signal, deadline]))
    return asOwnRequest(url, send).catch((error: unknown) => {
      signal.throwIfAborted()
      if (error instanceof SourceError) throw error
      const reason = deadline.aborted
        ? `did not answer within ${timeoutMs / 1000} s`
        : `cannot be reached: ${describeThrown(error).message}`
      throw new SourceError(`${url} ${reason}`, { cause: error })
    })
  },
  /**
   * Looks up SRV records. Returns an empty list if the name has none.
   * @throws {SourceError} If no name server responds.
   */
  srv: (name: string, ask: DnsAsk): Promise<readonly SrvRecord[]> =>
    ask.useTcp === true
      ? overTcp(name, ask)
      : resolved(name, ask, (resolver) => resolver.resolveSrv(name)),
  /**
   * Looks up a name's IPv4 and IPv6 addresses.
   * @throws {SourceError} If no name server responds.
   */
  async addresses(name: string, ask: DnsAsk): Promise<readonly string[]> {
    if (ask.server === undefined) return await lookedUp(name, ask)
    const families = await Promise.allSettled([
      resolved(name, ask, (resolver) => resolver.resolve4(name)),
      resolved(name, ask, (resolver) => resolver.resolve6(name)),
    ])
    const found = families.flatMap((family) => (family.status === 'fulfilled' ? family.value : []))
    const failed = families.find((family) => family.status === 'rejected')
    // Some name servers return an error for one address family, so fail only if no address was
    // found.
    if (found.length === 0 && failed !== undefined) throw failed.reason
    return found
  },
  /**
   * Reads a text file. Returns undefined if it does not exist.
   * @throws {FileError} If the file cannot be read.
   */
  async read(path: string): Promise<string | undefined> {
    try {
      return await readTextFile(path, { isReadAgain: true })
    } catch (error) {
      if (error instanceof FileError && error.code === 'file_missing') return undefined
      throw error
    }
  },
}

function exchange(
  url: string,
  { body, headers = {}, isEnough, method = 'GET' }: HttpAsk,
  ca: string | undefined,
  signal: AbortSignal,
): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const text = body && JSON.stringify(body)
    const given = Object.entries(headers).filter(([, value]) => value !== undefined)
    const options = {
      signal,
      method,
      agent: false,
      ca,
      headers: {
        accept: 'application/json',
        ...(text !== undefined && { 'content-type': 'application/json' }),
        ...Object.fromEntries(given),
      },
    }
    const request = (url.startsWith('https:') ? requestHttps : requestHttp)(
      url,
      options,
      (response) => {
        const chunks: Buffer[] = []
        let size = 0
        const answer = (): HttpAnswer => ({
          status: response.statusCode ?? 0,
          headers: response.headers,
          text: Buffer.concat(chunks).toString('utf8'),
        })
        response.on('data', (chunk: Buffer) => {
          size += chunk.length
          chunks.push(chunk)
          if (size > ANSWER_BYTES_MAX)
            reject(new SourceError(`${url} answered with more than ${ANSWER_BYTES_MAX} bytes`))
          else if (isEnough?.(answer().text) !== true) return
          resolve(answer())
          response.destroy()
        })
        response.on('error', reject)
        response.on('end', () => resolve(answer()))
      },
    )
    request.on('error', reject)
    request.end(text)
  })
}

/**
 * Resolves a name with the system resolver, which also reads the hosts file and expands short
 * names.
 */
async function lookedUp(
  name: string,
  { signal, timeoutMs = ANSWER_MS_MAX }: DnsAsk,
): Promise<readonly string[]> {
  const found = lookup(name, { all: true }).then(
    (addresses) => addresses.map(({ address }) => address),
    (error: unknown) => emptyOrThrow(name, error),
  )
  const deadline = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])
  const late = new Promise<never>((_, reject) =>
    deadline.addEventListener('abort', () =>
      reject(
        new SourceError(`${name}: the name server did not answer within ${timeoutMs / 1000} s`),
      ),
    ),
  )
  return await Promise.race([found, late])
}

async function resolved<T>(
  name: string,
  { server, signal, timeoutMs = DNS_MS_MAX }: DnsAsk,
  ask: (resolver: Resolver) => Promise<readonly T[]>,
): Promise<readonly T[]> {
  const resolver = new Resolver({ timeout: timeoutMs, tries: 1 })
  if (server !== undefined) resolver.setServers(await addressesOf(server, signal))
  const cancel = () => resolver.cancel()
  signal.addEventListener('abort', cancel)
  try {
    return await ask(resolver)
  } catch (error) {
    return emptyOrThrow(name, error)
  } finally {
    signal.removeEventListener('abort', cancel)
  }
}

/**
 * Resolves a name server's host name, because `Resolver` accepts only IP addresses.
 * @param server `HOST`, `HOST:PORT` or `[IPv6]:PORT`.
 */
async function addressesOf(server: string, signal: AbortSignal): Promise<readonly string[]> {
  const [, host, port = ''] = /^([^[:]+)(:\d+)?$/.exec(server) ?? []
  if (host === undefined || isIP(host) !== 0) return [server]
  const addresses = await lookedUp(host, { signal })
  if (addresses.length === 0) throw new SourceError(`the name server ${host} has no address`)
  return addresses.map((address) => `${hostForUrl(address)}${port}`)
}

/**
 * Returns an empty list if the error only means that the name has no records. Throws SourceError
 * for any other error.
 */
function emptyOrThrow(name: string, error: unknown): readonly never[] {
  const { code } = error as NodeJS.ErrnoException
  if (code === 'ENOTFOUND' || code === 'ENODATA') return []
  throw new SourceError(
    `${name}: the name server did not answer (${code ?? describeThrown(error).message})`,
    { cause: error },
  )
}

async function overTcp(
  name: string,
  {
    server = new Resolver().getServers()[0] ?? '127.0.0.1',
    signal,
    timeoutMs = DNS_MS_MAX,
  }: DnsAsk,
) {
  const { hostname, port } = new URL(`dns://${/^[^[]*:.*:/.test(server) ? `[${server}]` : server}`)
  const until = AbortSignal.any([signal, AbortSignal.timeout(timeoutMs)])
  return await srvOverTcp(name, hostname.replace(/^\[|\]$/g, ''), Number(port || 53), until).catch(
    (cause: unknown) => {
      throw new SourceError(
        `${name}: ${server} does not answer over TCP: ${describeThrown(cause).message}`,
        { cause },
      )
    },
  )
}

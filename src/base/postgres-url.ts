/**
 * Reads a connection URI in the syntax of libpq, which is wider than that of `URL`: the host may be
 * missing, or be a list. https://www.postgresql.org/docs/current/libpq-connect.html
 */

export interface PostgresAddress {
  /** A name, an IP address or the directory of a socket. It is empty if the URL names none. */
  readonly host: string
  /** It is empty if the URL names none. */
  readonly port: string
}

export interface PostgresUrl {
  /** The servers to try, in order. There is always at least one. */
  readonly addresses: readonly PostgresAddress[]
  /** The other parts under libpq's keywords, including `user`, `password` and `dbname`. */
  readonly parameters: ReadonlyMap<string, string>
}

const URI =
  /^postgres(?:ql)?:\/\/(?:([^/?#]*)@)?([^/?#]*)(?:\/([^?#@]*))?(?:\?([^#]*))?(?:#[^@]*)?$/i
const ADDRESS = /^(?:\[([^\]]+)\]|([^:[\]\s]*))(?::(\d*))?$/
const PORT_MAX = 65_535

/** Returns undefined if the text is not such a URI. */
export function parsePostgresUrl(text: string): PostgresUrl | undefined {
  const parts = URI.exec(text.trim())
  if (parts === null) return undefined
  const [, credentials = '', authority = '', dbname = '', query = ''] = parts
  const listed = authority.split(',').map((address) => ADDRESS.exec(address))
  if (listed.includes(null)) return undefined

  const [user = '', ...password] = credentials.split(':')
  const parameters = new Map(
    Object.entries({ user, password: password.join(':'), dbname })
      .filter(([, value]) => value !== '')
      .map(([name, value]) => [name, decode(value)]),
  )
  for (const [name, value] of new URLSearchParams(query))
    if (value !== '') parameters.set(name, value)

  const hosts =
    parameters.get('host')?.split(',') ?? listed.map((one) => decode(one?.[1] ?? one?.[2] ?? ''))
  const ports = parameters.get('port')?.split(',') ?? listed.map((one) => one?.[3] ?? '')
  // `hostaddr` spares libpq the lookup of a name, so it matters here only where there is no name.
  const numeric = parameters.get('hostaddr')?.split(',') ?? []
  const targets = hosts.join('') === '' && numeric.length > 0 ? numeric : hosts
  for (const name of ['host', 'hostaddr', 'port']) parameters.delete(name)
  if (ports.length > 1 && ports.length !== targets.length) return undefined
  if (!ports.every((port) => /^\d*$/.test(port) && Number(port) <= PORT_MAX)) return undefined
  const addresses = targets.map((host, index) => ({ host, port: ports[index] ?? ports[0] ?? '' }))
  return { addresses, parameters }
}

/** A `%` that starts no escape stands for itself, as it does for the driver. */
function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

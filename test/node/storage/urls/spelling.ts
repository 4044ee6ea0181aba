/** Writes parameters down in the many ways that libpq accepts. */
import { POSTGRES_KEYWORDS } from '../../../../src/core/base/index.ts'
import type { Invocation } from './clients.ts'
import type { World } from './world.ts'

/** `url` is the parameter's own part of a URI if it has one, and otherwise the query. */
export type Source = 'url' | 'query' | 'variable' | 'service'
export type Given = Readonly<Record<string, readonly [value: string, source: Source] | undefined>>

/**
 * `escaped` and `sparing` are URIs, with every sign escaped or only those that libpq needs.
 * `web` is what libpq refuses and the `pg` driver accepts: `+` for a space in the query, a bare `@`
 * in the password, a fragment, and the parameters of other clients.
 */
export type Style = 'escaped' | 'sparing' | 'keywords' | 'web'

export interface Spelling {
  readonly given: Given
  readonly style: Style
  /** The files in the home directory. */
  readonly home: Readonly<Record<string, string>>
}

/** A source of lower rank gets these values, so that a wrong precedence shows. */
const DECOYS: Readonly<Record<string, string>> = {
  user: 'nobody',
  password: 'wrong',
  dbname: 'template1',
  sslmode: 'disable',
  options: '-c test.note=decoy',
}

let homes = 0

export function isInUrl(source: Source | undefined): boolean {
  return source === 'url' || source === 'query'
}

export function spell(world: World, { given, home, style }: Spelling): Invocation {
  const folder = `home-${++homes}`
  // If a host or a port were lost, these would still lead to no server but the test's own.
  const environment: Record<string, string> = {
    HOME: world.file(folder),
    PGPORT: world.servers.readOnly.port,
    ...(given.hostaddr === undefined && { PGHOST: world.file('nothing') }),
  }
  const written = new Map<string, readonly [string, Source]>()
  const service: string[] = []
  for (const [keyword, [value, source] = []] of Object.entries(given)) {
    if (value === undefined || source === undefined) continue
    const variable = POSTGRES_KEYWORDS.get(keyword)
    if (variable && keyword in DECOYS) environment[variable] = DECOYS[keyword] ?? ''
    if (source === 'variable' && variable) environment[variable] = value
    else if (source === 'service') service.push(`${keyword}=${value}`)
    else written.set(keyword, [value, source])
  }
  if (service.length > 0) {
    const lines = ['[other]', 'user=nobody', '', '# The shop', '[shop]', ...service, '[last]']
    world.write(`${folder}/.pg_service.conf`, `${lines.join('\n')}\nsslmode=verify-full\n`)
    if (service.length % 2 === 0) environment.PGSERVICE = 'shop'
    else written.set('service', ['shop', 'query'])
  }
  for (const [name, text] of Object.entries(home)) world.write(`${folder}/${name}`, text)
  const isUri = style !== 'keywords' || written.size === 0
  return { url: isUri ? uri(written, style) : keywords(written), environment }
}

function keywords(written: ReadonlyMap<string, readonly [string, Source]>): string {
  const pairs = [...written].map(([keyword, [value, source]]) =>
    source === 'url'
      ? `${keyword} = '${value.replace(/['\\]/g, '\\$&')}'`
      : `${keyword}=${value.replace(/['\\ ]/g, '\\$&')}`,
  )
  return pairs.join(' ')
}

function uri(written: ReadonlyMap<string, readonly [string, Source]>, style: Style): string {
  const rest = new Map(written)
  const escaped = (text: string, signs: RegExp) =>
    style === 'escaped' ? encodeURIComponent(text) : text.replace(signs, encodeURIComponent)
  function part(keyword: string): string {
    const [value = '', source] = rest.get(keyword) ?? []
    return source === 'url' && rest.delete(keyword) ? value : ''
  }
  const user = escaped(part('user'), /[% /@:]/g)
  const password = escaped(part('password'), style === 'web' ? /[%/?#]/g : /[% /@]/g)
  const credentials = password === '' ? user : `${user}:${password}`
  const hosts = part('host').split(',')
  const isPortInUrl = rest.get('port')?.[0].split(',').length === hosts.length
  const ports = isPortInUrl ? part('port').split(',') : []
  const addresses = hosts.map((host, index) => {
    const name = host.includes(':') ? `[${host}]` : encodeURIComponent(host)
    return ports[index] ? `${name}:${ports[index]}` : name
  })
  const dbname = escaped(part('dbname'), style === 'web' ? /[%?@#]/g : /[% ?@]/g)
  const pairs = [...rest].map(([keyword, [value]]) => [keyword, value] as [string, string])
  const query =
    style === 'web'
      ? `${new URLSearchParams([...pairs, ['pgbouncer', 'true'], ['schema', 'public']])}#main`
      : pairs.map(([keyword, value]) => `${keyword}=${escaped(value, /[% &=]/g)}`).join('&')
  // Without a slash, libpq would take an @ in the query for the end of the credentials.
  const path = dbname !== '' || query.includes('@') ? `/${dbname}` : ''
  return `postgresql://${credentials && `${credentials}@`}${addresses}${path}${query && `?${query}`}`
}

/**
 * Gives the same connection strings, variables and files to a node and to the `psql` on the PATH,
 * and compares the sessions that real servers see.
 */
import { chmodSync } from 'node:fs'
import { Socket } from 'node:net'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { StorageError } from '../../../../src/core/storage/index.ts'
import { serversOf } from '../../../../src/core/storage/postgres/servers.ts'
import { createNode } from '../../../../src/node/app/index.ts'
import { mintCertificate } from '../../../core/transport/mint-certificate.ts'
import { sampled } from '../../../support/sampled.ts'
import { isPgBouncerNeeded, type PgBouncer, startPgBouncer } from '../pgbouncer.ts'
import { isPostgresNeeded } from '../postgres-server.ts'
import { confineTo, psqlVersion, withNode, withPsql } from './clients.ts'
import { type Given, isInUrl, type Source, type Spelling, type Style, spell } from './spelling.ts'
import {
  createWorld,
  DATABASES,
  FILES,
  hasIpv6,
  ODD_USERS,
  PASSWORD,
  type ServerName,
  type World,
} from './world.ts'

/** Set `MPREG_TEST_URLS` to try more cases. */
const numRuns = Number(process.env.MPREG_TEST_URLS ?? sampled(60))
let world: World

const source = fc.constantFrom<Source>('url', 'url', 'query', 'variable', 'service')
const always = (...values: string[]) => fc.tuple(fc.constantFrom(...values), source)
/** The parameter is set in one of `rarity` cases. */
const sometimes = (rarity: number, ...values: string[]) =>
  fc.oneof(
    { arbitrary: fc.constant(undefined), weight: rarity - 1 },
    { arbitrary: always(...values), weight: 1 },
  )
const since = (version: number, rarity: number, ...values: string[]) =>
  psqlVersion >= version ? sometimes(rarity, ...values) : fc.constant(undefined)

type Way = 'ipv4' | 'ipv6' | 'name' | 'socket'
const ways: Way[] = ['ipv4', 'name', 'socket', ...(hasIpv6 ? (['ipv6'] as const) : [])]

function hostOf(server: ServerName | 'down', way: Way): string {
  if (server === 'down') return world.file('nothing')
  const { folder } = world.servers[server]
  return { ipv4: '127.0.0.1', ipv6: '::1', name: 'localhost', socket: folder }[way]
}

const spellings = fc
  .record({
    passed: fc.array(fc.constantFrom('down' as const, 'readOnly' as const), { maxLength: 2 }),
    server: fc.constantFrom<ServerName>('tls', 'plain'),
    way: fc.constantFrom(...ways),
    login: fc.constantFrom(...ODD_USERS),
    isInPasswordFile: fc.constantFrom(false, false, true),
    sources: fc.tuple(source, source, source),
    dbname: always(...DATABASES),
    options: sometimes(2, '-c test.note=a+b', '-c test.note=x\\ y#?&é', '--test.note=@%'),
    application_name: sometimes(4, 'shop@eu 1'),
    connect_timeout: sometimes(4, '0', '60'),
    style: fc.constantFrom<Style>('escaped', 'sparing', 'sparing', 'keywords', 'web'),
  })
  .map(({ isInPasswordFile, login, passed, server, sources, style, way, ...others }) => {
    return (): Spelling => {
      const [user, password] = login
      const listed = [...passed, server]
      const ports = listed.map((name) => world.servers[name === 'down' ? server : name].port)
      const field = (text: string) => text.replace(/[:\\]/g, '\\$&')
      const lines = [
        '# *:*:*:*:wrong',
        '*:*:*:nobody:wrong',
        ...listed.map(
          (name, index) =>
            `${field(hostOf(name, way))}:${ports[index]}:*:${field(user)}:${field(password)}`,
        ),
        '*:*:*:*:wrong',
      ]
      const given: Given = {
        ...others,
        host: [listed.map((name) => hostOf(name, way)).join(','), sources[0]],
        port: [ports.join(','), sources[0]],
        user: [user, sources[1]],
        password: isInPasswordFile ? undefined : [password, sources[2]],
        target_session_attrs: passed.length > 0 ? ['read-write', sources[2]] : undefined,
      }
      return { given, style, home: { '.pgpass': `${lines.join('\n')}\n` } }
    }
  })

const USERS = [
  'anywhere',
  'encrypted',
  'unencrypted',
  'trusted',
  'hashed',
  'cleartext',
  'certified',
]
const MODES = ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'no-verify']

const protections = fc
  .record({
    server: fc.constantFrom<ServerName>('tls', 'tls', 'tls', 'tls', 'plain'),
    name: fc.constantFrom('127.0.0.1', 'localhost', 'db.test', 'other.test', 'socket'),
    client: fc.constantFrom(undefined, undefined, 'client', 'client', 'locked', 'impostor', 'home'),
    clientSource: source,
    root: fc.option(always('authority.crt', 'authority.crt', 'both.crt', 'stranger.crt'), {
      freq: 3,
    }),
    crl: sometimes(5, 'revoked.crl', 'harmless.crl'),
    homeRoot: fc.constantFrom(undefined, undefined, 'authority.crt', 'stranger.crt' as const),
    homeCrl: fc.constantFrom(undefined, undefined, undefined, 'revoked.crl' as const),
    isAsLibpq: fc.boolean(),
    user: always('anywhere', ...USERS),
    password: fc.tuple(fc.constantFrom(...Array(9).fill(PASSWORD), 'mistaken'), source),
    sslmode: fc.option(always(...MODES), { nil: undefined }),
    channel_binding: sometimes(4, 'require', 'require', 'prefer', 'disable'),
    gssencmode: sometimes(12, 'disable', 'prefer', 'require'),
    ssl_min_protocol_version: sometimes(8, 'TLSv1.2', 'tlsv1.3'),
    ssl_max_protocol_version: sometimes(8, 'TLSv1.2', 'TLSv1.3'),
    sslsni: sometimes(8, '0', '1'),
    sslcertmode: since(16, 10, 'disable', 'allow'),
    require_auth: since(16, 4, 'scram-sha-256', 'md5,password', 'none', '!password', '!none,!md5'),
    sslnegotiation: since(17, 8, 'postgres', 'direct'),
    style: fc.constantFrom<Style>('sparing', 'keywords'),
  })
  .filter(
    (one) =>
      one.ssl_min_protocol_version?.[0] !== 'tlsv1.3' ||
      one.ssl_max_protocol_version?.[0] !== 'TLSv1.2',
  )
  .map(({ client, clientSource, crl, homeCrl, homeRoot, isAsLibpq, name, root, ...rest }) => {
    return (): Spelling => {
      const { server, style, ...others } = rest
      const { folder, port } = world.servers[server]
      const pathIn = (one?: readonly [string, Source] | null) =>
        one ? ([world.file(one[0]), one[1]] as const) : undefined
      const hasFiles = client !== undefined && client !== 'home'
      const given: Given = {
        ...others,
        host: [name === 'socket' ? folder : name, 'url'],
        hostaddr: name.endsWith('.test') ? ['127.0.0.1', clientSource] : undefined,
        port: [port, 'url'],
        dbname: ['shop', 'url'],
        sslrootcert: pathIn(root),
        sslcrl: pathIn(crl),
        ...(hasFiles && {
          sslcert: pathIn([`${client === 'locked' ? 'client' : client}.crt`, clientSource]),
          sslkey: pathIn([`${client}.key`, clientSource]),
          sslpassword: ['a+b', 'query'],
        }),
        uselibpqcompat: isAsLibpq ? ['true', 'query'] : undefined,
      }
      const home = {
        ...(homeRoot && { '.postgresql/root.crt': FILES[homeRoot] }),
        ...(homeCrl && { '.postgresql/root.crl': FILES[homeCrl] }),
        ...(client === 'home' && {
          '.postgresql/postgresql.crt': FILES['client.crt'],
          '.postgresql/postgresql.key': FILES['client.key'],
        }),
      }
      return { given, style, home }
    }
  })

const namesTlsFile = (given: Given) =>
  ['sslrootcert', 'sslcert', 'sslkey'].some((keyword) => isInUrl(given[keyword]?.[1]))

/**
 * Says to `psql` what a node takes the parameters to mean, as docs/reference/postgres-urls.md has
 * it.
 */
function forPsql({ given: { uselibpqcompat, ...given }, home, style }: Spelling): Spelling {
  const changes: Record<string, Given[string]> = {}
  const [mode = 'prefer', modeSource] = given.sslmode ?? []
  const isStrict = (mode === 'require' || mode === 'verify-ca') && uselibpqcompat === undefined
  const isDirect = given.sslnegotiation?.[0] === 'direct'
  if (isStrict || (namesTlsFile(given) && !isInUrl(modeSource)))
    changes.sslmode = ['verify-full', 'query']
  else if (mode === 'no-verify') {
    changes.sslmode = ['require', 'query']
    changes.sslrootcert = [world.file('nothing'), 'query']
  } else if (/allow|prefer/.test(mode) && (isDirect || given.channel_binding?.[0] === 'require'))
    changes.sslmode = ['require', 'query']
  if (given.host?.[0].startsWith('/')) changes.sslnegotiation = undefined
  return { given: { ...given, ...changes }, home, style: style === 'web' ? 'escaped' : style }
}

/** Returns whether the node got in. */
async function compare(spelling: Spelling): Promise<boolean> {
  const invocation = spell(world, spelling)
  const [theirs, ours] = await Promise.all([
    withPsql(spell(world, forPsql(spelling))),
    withNode(invocation),
  ])
  const story = `${JSON.stringify(invocation)}\npsql: ${theirs.error}\nnode: ${ours.error}`
  if (ours.error !== undefined) {
    expect(ours.error, story).toBeInstanceOf(StorageError)
    expect(ours.error.message, story).not.toMatch(
      /hunter2|mistaken|stranger: |check that it is running/,
    )
    // psql goes on without encryption if TLS fails with the files that the URL names.
    if (theirs.session?.tls === null && namesTlsFile(spelling.given))
      if (spelling.given.sslmode?.[0] === 'prefer' && /certificate/.test(ours.error.message))
        return false
  }
  // Without sslmode, a node goes on without encryption if its certificate is rejected.
  if (spelling.given.sslmode === undefined && ours.session?.tls === null)
    if (/SSL error: tlsv1 alert unknown ca/.test(String(theirs.error))) return true
  expect(ours.session, story).toEqual(theirs.session)
  return ours.session !== undefined
}

/** Connects to the server with TLS as the user `anywhere`, unless the options say otherwise. */
function connect(query: string, { environment = {}, server = 'tls' as ServerName } = {}) {
  const { port } = world.servers[server]
  const rest = query.replaceAll('FILES', world.file('.'))
  return withNode({
    url: `postgres://anywhere:${PASSWORD}@127.0.0.1:${port}/shop?${rest}`,
    environment: { HOME: world.file('nothing'), ...environment },
  })
}

describe.runIf(isPostgresNeeded)('a connection string', () => {
  beforeAll(async () => {
    world = await createWorld()
    confineTo(world)
  })
  afterAll(async () => {
    vi.restoreAllMocks()
    await world.dispose()
  })

  // Earlier versions do not look for their files in $HOME.
  describe.runIf(psqlVersion >= 15 || process.env.CI !== undefined)('compared with psql', () => {
    it('leads to the same server, user and database, however it is spelled', async () => {
      await fc.assert(
        fc.property(spellings, async (make) => void expect(await compare(make())).toBe(true)),
        { numRuns, endOnFailure: true },
      )
    })

    it('gets the same protection, or is refused', async () => {
      const outcomes = new Set<boolean>()
      await fc.assert(
        fc.property(protections, async (make) => void outcomes.add(await compare(make()))),
        { numRuns: 3 * numRuns, endOnFailure: true },
      )
      expect(outcomes.size).toBe(2)
    })
  })

  it.each([
    ['user=encrypted', true],
    ['ssl=false', false],
    ['ssl=0', false],
    ['ssl=no-verify', true],
    ['ssl=true&sslrootcert=FILES/authority.crt', true],
    ['sslmode=disable&ssl=true', true],
    ['sslmode=no-verify&ssl=true', true],
    ['sslmode=&password=', true],
    ['sslmode=no-verify&channel_binding=require&require_auth=scram-sha-256', true],
    ['user=hashed&require_auth=!password,!none', true],
    ['pgbouncer=true&connection_limit=1&schema=public&supa=base-pooler.x', true],
    ['statement_timeout=9000&keepalives=1&client_encoding=utf8', true],
  ])('with %s is accepted without a warning', async (query, isEncrypted) => {
    const { error, session, warnings } = await connect(query)
    expect([error, session?.tls !== null, warnings]).toEqual([undefined, isEncrypted, []])
  })

  it.each([
    ['colour=blue', 'correct or remove colour'],
    ['options=-c+test.note%3D1', 'write a space as %20'],
    ['sslmode=required&sslrootcert=FILES/authority.crt', 'counts as verify-full'],
    ['service=gone', 'service gone is not defined'],
    ['target_session_attrs=standby', 'accepts writes'],
  ])('with %s is accepted with a warning', async (query, warning) => {
    expect((await connect(query)).warnings).toEqual([expect.stringContaining(warning)])
  })

  it.each([
    ['ssl=true', 'add sslrootcert=FILE'],
    ['sslrootcert=system', 'does not trust'],
    ['sslmode=verify-ca&uselibpqcompat=true', 'add sslrootcert=FILE'],
    ['sslrootcert=FILES/gone.crt', 'gone.crt does not exist'],
    ['sslrootcert=FILES/authority.crt&sslcrl=FILES/revoked.crl', 'revoked'],
    ['sslrootcert=FILES/authority.crt&sslcrl=FILES/client.crt', 'no revocation list'],
    ['sslmode=no-verify&sslcert=FILES/client.crt&sslkey=FILES/locked.key', 'sslpassword'],
    ['user=encrypted&sslmode=disable', 'remove sslmode=disable'],
    ['user=encrypted&password=mistaken', 'password authentication failed'],
    ['user=unencrypted&password=mistaken', 'password authentication failed'],
    ['user=kerberos', 'such as GSSAPI'],
    ['user=cleartext&require_auth=scram-sha-256', 'with password, which does not satisfy'],
    ['user=trusted&require_auth=!none', 'without proving that it knows the password'],
    ['user=trusted&channel_binding=require', 'channel_binding=require'],
    ['require_auth=md5,!none', 'either all with a !'],
    ['sslmode=disable&channel_binding=require', 'needs encryption'],
    ['channel_binding=yes', 'one of disable, prefer, require'],
    ['ssl_min_protocol_version=1.3&sslmode=no-verify', 'one of TLSv1, '],
    ['ssl_min_protocol_version=1.3', 'one of TLSv1, '],
    ['gssencmode=require', 'write sslmode=verify-full instead'],
    ['sslcertmode=require', 'remove it'],
    ['sslMode=require', 'write sslmode=verify-full instead'],
    ['sslaccept=strict', 'write sslmode=verify-full instead'],
  ])('with %s is refused with the reason', async (query, reason) => {
    expect((await connect(query)).error?.message).toContain(reason)
  })

  it.each([
    ['sslmode=require', 'sslrootcert=FILE', 'sslrootcert=FILES/authority.crt'],
    ['sslmode=require', 'uselibpqcompat=true', 'uselibpqcompat=true'],
    [
      'host=other.test&hostaddr=127.0.0.1&sslrootcert=FILES/authority.crt',
      'sslmode=verify-ca&uselibpqcompat=true',
      'sslmode=verify-ca&uselibpqcompat=true',
    ],
  ])('with %s and a private authority works after the advice %s', async (query, advice, added) => {
    expect((await connect(query)).error?.message).toContain(advice)
    expect((await connect(`${query}&${added}`)).session?.tls).toMatch(/^TLS/)
  })

  it('gives up encryption over a rejected certificate only if there is no sslmode', async () => {
    const environment = {
      PGSSLCERT: world.file('impostor.crt'),
      PGSSLKEY: world.file('impostor.key'),
    }
    expect((await connect('', { environment })).session).toMatchObject({ tls: null })
    expect((await connect('sslmode=prefer', { environment })).error).toBeInstanceOf(StorageError)
  })

  it('is not read as a web URL just because the first attempt was cut off', async () => {
    const { port } = world.servers.plain
    const connect = vi.mocked(Socket.prototype.connect)
    connect.mockImplementationOnce(function (this: Socket) {
      const reset = Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' })
      process.nextTick(() => this.destroy(reset))
      return this
    })
    const invocation = {
      url: `postgres://anywhere:${PASSWORD}@127.0.0.1:${port}/shop#2`,
      environment: { HOME: world.file('nothing') },
    }
    expect(await withNode(invocation)).toMatchObject({ error: { code: 'storage_unavailable' } })
    expect((await withNode(invocation)).session?.database).toBe('shop')
  })

  describe.runIf(isPgBouncerNeeded)('without sslmode, for a pooler that insists on TLS', () => {
    function startPooler(settings: Readonly<Record<string, string | number>>) {
      const { certPem, keyPem } = mintCertificate({ name: 'pooler' })
      const [files, users] = [world.write('pooler.pem', certPem + keyPem), `"ada" "${PASSWORD}"`]
      for (const file of [files, world.write('users.txt', users)]) chmodSync(file, 0o644)
      return startPgBouncer(`postgres://mpreg@127.0.0.1:${world.servers.plain.port}/shop`, {
        client_tls_sslmode: 'require',
        client_tls_cert_file: files,
        client_tls_key_file: files,
        auth_type: 'scram-sha-256',
        auth_file: world.file('users.txt'),
        ...settings,
      })
    }
    async function refusalAt({ url }: PgBouncer, password: string): Promise<unknown> {
      const { servers } = serversOf(url.replace('mpreg@', `ada:${password}@`), {
        HOME: world.file('nothing'),
      })
      const client = await servers[0]?.connect({}).catch((error: Error) => error)
      if (client instanceof Error) return client
      onTestFinished(() => client?.end())
      return undefined
    }

    it('is refused with the real reason', async () => {
      vi.restoreAllMocks()
      onTestFinished(() => confineTo(world))
      await using pooler = await startPooler({ max_client_conn: 1 })
      expect.soft(String(await refusalAt(pooler, 'mistaken'))).toContain('authentication failed')
      expect(await refusalAt(pooler, PASSWORD)).toBeUndefined()
      expect(String(await refusalAt(pooler, PASSWORD))).toContain('no more connections')
    })
  })

  it('names the variable that demands encryption from a server without it', async () => {
    for (const [name, value] of Object.entries({ PGSSLMODE: 'require', PGREQUIRESSL: '1' })) {
      const { error } = await connect('', { server: 'plain', environment: { [name]: value } })
      expect(error?.message).toMatch(new RegExp(`offers no encryption.*${name}=${value}`))
    }
  })

  it('says why it has no password, and why it cannot check the owner of a socket', async () => {
    const { folder, port } = world.servers.plain
    const refusal = async (environment: object) =>
      (
        await withNode({
          url: `host=${folder} port=${port} user=anywhere dbname=shop`,
          environment: { HOME: world.file('nothing'), ...environment },
        })
      ).error?.message
    expect(await refusal({})).toContain('asks for the password of user anywhere')
    const PGPASSFILE = world.write('passwords', `*:*:*:*:${PASSWORD}`)
    expect(await refusal({ PGPASSFILE })).toBeUndefined()
    expect(await refusal({ PGPASSFILE, PGREQUIREPEER: 'postgres' })).toContain('PGREQUIREPEER')
    chmodSync(PGPASSFILE, 0o644)
    expect(await refusal({ PGPASSFILE })).toContain('chmod 600')
  })

  it('starts a node from keywords, and fails the start if a service is all that it names', async () => {
    const start = async (databaseUrl: string) => {
      const settings = { port: 0, host: '127.0.0.1', monitoringEnabled: false }
      const node = await createNode({ ...settings, databaseUrl, logLevel: 'CRITICAL' })
      await node.start().finally(() => node.stop())
    }
    const { port } = world.servers.tls
    await start(`host=127.0.0.1 port=${port} user=encrypted password=${PASSWORD} dbname=shop`)
    await expect(start(`service=gone port=${port}`)).rejects.toThrow('service gone is not defined')
  })
})

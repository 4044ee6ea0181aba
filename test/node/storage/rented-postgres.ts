/** Starts a server, its poolers and a database for an application, as a profile describes them. */
import { Pool } from 'pg'
import { CertificateDirectory, mintCertificate } from '../../core/transport/mint-certificate.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { startPgBouncer } from './pgbouncer.ts'
import type { Profile } from './postgres-profiles.ts'
import { createPostgresServer } from './postgres-server.ts'

export interface RentedPostgres extends AsyncDisposable {
  /** The URL that the provider would hand out. */
  readonly url: string
  /** Leads to the same database as a superuser, without the profile's poolers and settings. */
  readonly adminUrl: string
}

/** @param programs The folder of the server's programs. The default is the installed version. */
export async function rentPostgres(
  profile: Omit<Profile, 'name'> = {},
  programs?: string,
): Promise<RentedPostgres> {
  const { poolers = [], requiresTls = false, server: settings = {} } = profile
  const started: (() => unknown)[] = []
  async function dispose(): Promise<void> {
    for (const stop of started.toReversed()) await stop()
  }
  try {
    const authority = mintCertificate({ name: 'authority', isCa: true })
    const server = await createPostgresServer({
      programs,
      settings: Object.entries(settings).map(([name, value]) => `${name}=${value}`),
      ...(requiresTls && {
        certificate: mintCertificate({ name: 'database', issuer: authority }),
        rules: ['hostnossl all app 127.0.0.1/32 reject'],
      }),
    })
    started.push(() => server.dispose())
    await server.start()
    await createApplication(server.url, profile)
    const adminUrl = server.url.replace(/postgres$/, 'app')
    let url = adminUrl.replace('mpreg@', 'app@')
    const pooled: string[] = []
    for (const settings of poolers) {
      const pooler = await startPgBouncer(url, settings)
      started.push(() => pooler[Symbol.asyncDispose]())
      pooled.push(pooler.url)
    }
    url = pooled[0] ?? url
    if (pooled.length > 1) {
      const balancer = await TcpProxy.start(pooled)
      started.push(() => balancer[Symbol.asyncDispose]())
      url = balancer.url
    }
    if (requiresTls) {
      const directory = new CertificateDirectory()
      started.push(() => directory[Symbol.dispose]())
      url += `?sslmode=verify-full&sslrootcert=${directory.write('ca.pem', authority.certPem)}`
    }
    return { url, adminUrl, [Symbol.asyncDispose]: dispose }
  } catch (error) {
    await dispose()
    throw error
  }
}

/** Creates the role `app`, and a database of that name in which it may only create schemas. */
async function createApplication(
  serverUrl: string,
  { role = '', session = {} }: Omit<Profile, 'name'>,
): Promise<void> {
  const admin = new Pool({ connectionString: serverUrl, max: 1 })
  try {
    const { rows } = await admin.query<{ name: string }>('SELECT name FROM pg_settings')
    const known = new Set(rows.map(({ name }) => name))
    await admin.query(`CREATE ROLE app LOGIN ${role}`)
    // Rented databases sort text by the rules of a language, and not by its bytes. ICU can do that
    // from version 15 on, whatever locales this machine has.
    await admin
      .query("CREATE DATABASE app TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
      .catch(() => admin.query('CREATE DATABASE app'))
    await admin.query('REVOKE ALL ON DATABASE app FROM PUBLIC')
    await admin.query('GRANT CONNECT, CREATE ON DATABASE app TO app')
    for (const [name, value] of Object.entries(session))
      if (known.has(name)) await admin.query(`ALTER ROLE app SET ${name} = '${value}'`)
  } finally {
    await admin.end()
  }
}

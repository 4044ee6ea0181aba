/** The servers, users and files with which a node is compared with `psql`. */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { dirname, join } from 'node:path'
import { Pool } from 'pg'
import {
  CertificateDirectory,
  mintCertificate,
  mintRevocationList,
} from '../../../core/transport/mint-certificate.ts'
import { createPostgresServer, type PostgresServer } from '../postgres-server.ts'

export type ServerName = 'tls' | 'plain' | 'readOnly'

export interface World {
  readonly servers: Readonly<Record<ServerName, { port: string; folder: string }>>
  /** Returns the path of one of {@link FILES}, or of a file that does not exist. */
  file(name: string): string
  /** Writes a file that only this user can read, and returns its path. */
  write(name: string, text: string): string
  dispose(): Promise<void>
}

export const hasIpv6 = Object.values(networkInterfaces()).some((addresses) =>
  addresses?.some(({ address }) => address === '::1'),
)

/** These users log in with SCRAM, from anywhere. */
export const ODD_USERS = [
  ['ada', 'a+b'],
  ['shop', '77?x'],
  ['ada@example.org', 'p#ss?w=rd&x'],
  ['postgres.abc', 'p@ss@'],
  ['a b+c', '100% s/a:f\\e'],
  ['zoë#?', "ünï '€' 🔑"],
  ['a:b/c%41', '%41[,] b'],
] as const
export const DATABASES = ['shop', 'a+b', 'my shop', 'x#y', 'q?r=s', 'a/b@c', '100%', 'лавка']

/** Each of these users has the password {@link PASSWORD}, and these lines in `pg_hba.conf`. */
const RULES = {
  anywhere: [],
  encrypted: ['hostnossl all encrypted all reject'],
  unencrypted: ['hostssl all unencrypted all reject'],
  trusted: ['host all trusted all trust'],
  hashed: ['host all hashed all md5'],
  cleartext: ['host all cleartext all password'],
  certified: ['hostssl all certified all cert', 'host all certified all reject'],
  kerberos: ['host all kerberos all gss'],
} as const
export const PASSWORD = 'hunter2'

const authority = mintCertificate({ name: 'Authority', isCa: true })
const stranger = mintCertificate({ name: 'Stranger', isCa: true })
const certificate = mintCertificate({
  name: 'db.test',
  issuer: authority,
  dnsNames: ['db.test', 'localhost'],
})
const client = mintCertificate({ name: 'certified', issuer: authority })
const impostor = mintCertificate({ name: 'certified', issuer: stranger })

export const FILES = {
  'authority.crt': authority.certPem,
  'stranger.crt': stranger.certPem,
  'both.crt': stranger.certPem + authority.certPem,
  'client.crt': client.certPem,
  'client.key': client.keyPem,
  'locked.key': String(
    client.key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-128-cbc', passphrase: 'a+b' }),
  ),
  'impostor.crt': impostor.certPem,
  'impostor.key': impostor.keyPem,
  'revoked.crl':
    mintRevocationList(stranger, impostor) + mintRevocationList(authority, certificate),
  'harmless.crl': mintRevocationList(authority, impostor),
} as const

export async function createWorld(): Promise<World> {
  const directory = new CertificateDirectory()
  const file = (name: string) => join(directory.path, name)
  function write(name: string, text: string): string {
    mkdirSync(dirname(file(name)), { recursive: true })
    writeFileSync(file(name), text, { mode: 0o600 })
    return file(name)
  }
  for (const [name, text] of Object.entries(FILES)) write(name, text)
  // The server may run as another user.
  chmodSync(directory.path, 0o755)
  chmodSync(file('authority.crt'), 0o644)

  const rules = [
    'host all mpreg all trust',
    ...Object.values(RULES).flat(),
    'host all all all scram-sha-256',
    'local all all scram-sha-256',
  ]
  const listening = `listen_addresses=127.0.0.1${hasIpv6 ? ',::1' : ''}`
  const optionsOf = (...settings: string[]) => ({ rules, settings: [listening, ...settings] })
  const started: PostgresServer[] = []
  async function start(options: Parameters<typeof createPostgresServer>[0]) {
    const server = await createPostgresServer(options)
    started.push(server)
    await server.start()
    await fill(server.url)
    return { port: new URL(server.url).port, folder: server.folder }
  }
  return {
    servers: {
      tls: await start({ ...optionsOf(`ssl_ca_file=${file('authority.crt')}`), certificate }),
      plain: await start(optionsOf()),
      readOnly: await start(optionsOf('default_transaction_read_only=on')),
    },
    file,
    write,
    async dispose() {
      for (const server of started) await server.dispose()
      directory[Symbol.dispose]()
    },
  }
}

async function fill(url: string): Promise<void> {
  const admin = new Pool({ connectionString: url, max: 1 })
  await admin.query('SET default_transaction_read_only = off')
  for (const [user, password] of [...ODD_USERS, ...Object.keys(RULES).map((u) => [u, PASSWORD])])
    await admin.query(`SET password_encryption = '${user === 'hashed' ? 'md5' : 'scram-sha-256'}';
      CREATE ROLE "${user}" LOGIN SUPERUSER PASSWORD $$${password}$$`)
  for (const name of DATABASES) await admin.query(`CREATE DATABASE "${name}"`)
  await admin.end()
}

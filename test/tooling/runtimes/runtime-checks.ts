/** Runs nodes of the packed package on Bun and on Deno. The first run downloads both. */
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { mintCertificate, mintRevocationList } from '../../core/transport/mint-certificate.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServerOptions,
} from '../../node/storage/postgres-server.ts'
import { type Sample, samplesOf } from '../../support/guide-samples.ts'
import { IMPORTS, PRINTS_SHOP, SHOP_RESULT } from '../tools/programs.ts'
import { checkClients, checkFeatures } from './feature-checks.ts'
import { RUNTIME_NAMES } from './installed-runtimes.ts'
import { checkMember } from './member-checks.ts'
import { RuntimeApplication } from './runtime-application.ts'

/** Both counts are for each runtime and storage. */
interface Counts {
  readonly kills: number
  readonly programs: number
}

const README = samplesOf('README.md').find(({ saved }) => saved === 'order.mts') as Sample

/** Without `counts`, only the quick checks run. */
export function describeRuntimes(project: () => string, counts?: Counts): void {
  describe.for(RUNTIME_NAMES)('on %s', (name) => {
    const application = () => new RuntimeApplication(project(), name)
    checkPrograms(name, application)
    if (counts === undefined) return
    describe('a client', () => checkClients(name, application))
    describe('a node', () => checkFeatures(name, application))
    describe('a member of a cluster', () => checkMember(name, application))
    describe('with SQLite', () => checkStorage(application, counts))
    describe.runIf(isPostgresNeeded)('with PostgreSQL', () =>
      checkStorage(application, counts, startPostgres),
    )
  })
}

async function startPostgres(options?: PostgresServerOptions): Promise<string> {
  const server = await createPostgresServer(options)
  onTestFinished(() => server.dispose())
  await server.start()
  return server.url
}

function checkPrograms(name: 'bun' | 'deno', application: () => RuntimeApplication): void {
  it("runs the README's program", async () => {
    const app = application()
    app.write({ 'order.mts': README.source })
    expect(await app.run(['order.mts'])).toEqual({ stdout: README.output, stderr: '' })
  })

  it.runIf(isPostgresNeeded)(
    'reaches PostgreSQL over TLS, unless its certificate is revoked',
    async () => {
      const issuer = mintCertificate({ name: 'authority', isCa: true })
      const certificate = mintCertificate({ name: 'database', issuer })
      const url = `${await startPostgres({ certificate })}?sslmode=verify-full&sslrootcert=ca.crt`
      const app = application()
      const list = mintRevocationList(issuer, certificate)
      app.write({ 'order.mts': README.source, 'ca.crt': issuer.certPem, 'ca.crl': list })
      expect((await app.run(['order.mts'], { DATABASE_URL: url })).stdout).toBe(README.output)
      await expect(
        app.run(['order.mts'], { DATABASE_URL: `${url}&sslcrl=ca.crl` }),
      ).rejects.toThrow(name === 'deno' ? /revocation list on Deno/ : /revoked/)
    },
  )

  it('serves jobs to clients, and admits a signed login', async () => {
    const app = application()
    app.write({ 'shop.mjs': IMPORTS + PRINTS_SHOP })
    const { stderr, stdout } = await app.run(['shop.mjs'])
    expect([JSON.parse(stdout), stderr]).toEqual([SHOP_RESULT, ''])
  })

  it('runs a test fabric and a ledger', async () => {
    expect(await application().run(['parts.mjs'])).toEqual({ stdout: 'expired 1\n', stderr: '' })
  })

  it.for([
    ['by default', '', 1],
    ['through its own listener', 'yes', 7],
  ])("survives a run's rejection, and ends on any other %s", async ([, LISTENS, code]) => {
    await using program = application().launch('rejections.mjs', { LISTENS })
    expect([await program.line(), await program.exitCode]).toEqual(['not a picture', code])
  })

  it('measures a blocked event loop, and omits or refuses what the runtime only imitates', async () => {
    const { stdout } = await application().run([path.join(import.meta.dirname, 'probe-program.ts')])
    const seen = JSON.parse(stdout)
    expect(seen.event_loop_p99_ms).toBeGreaterThan(150)
    expect(Object.keys(seen).filter((key) => key.startsWith('heap'))).toEqual(['heap_used_bytes'])
    expect(seen.pattern).toEqual(
      name === 'deno' || expect.stringContaining('cannot limit the time'),
    )
  })

  it('refuses to supervise processes', async () => {
    await expect(application().mpreg('run', 'thread.mjs')).rejects.toThrow('need Node.js')
  })
}

function checkStorage(
  application: () => RuntimeApplication,
  { kills, programs }: Counts,
  startDatabase?: () => Promise<string>,
): void {
  const timeout = 300_000 + 3_000 * programs

  it(`ends ${programs} generated workflows as the interpreter does`, { timeout }, async () => {
    const file = path.join(import.meta.dirname, 'generated-program.ts')
    const urls = startDatabase ? [await startDatabase()] : []
    const { stdout } = await application().run([file, `${programs}`, ...urls])
    expect(stdout).toBe(`${programs} programs\n`)
  })

  it(`loses no run and no stored step in ${kills} kills`, { timeout }, async () => {
    const app = application()
    const storage = startDatabase
      ? { databaseUrl: await startDatabase() }
      : { persistenceConfig: { mode: 'sqlite', dataDir: 'data' } }
    const SETTINGS = JSON.stringify({ host: '127.0.0.1', port: 0, ...storage })
    for (let kill = 0; kill < kills; kill++) {
      await using program = app.launch('killed.mjs', { SETTINGS })
      for (let runs = 0; runs < 5 + (kill % 7); runs++) await program.line()
    }
    const { stdout } = await app.run(['killed.mjs'], { SETTINGS, FINISH: 'yes' })
    const results: Record<string, string[]> = JSON.parse(stdout)
    expect(Object.keys(results).length).toBeGreaterThanOrEqual(5 * kills)
    // Each execution of a step has a new result, so a lost step shows as an additional line.
    const steps = readFileSync(path.join(app.folder, 'steps.txt'), 'utf8').split('\n')
    for (const [id, stored] of Object.entries(results))
      expect(new Set(steps.filter((line) => line.startsWith(`${id} `)))).toEqual(
        new Set(stored.map((result) => `${id} ${result}`)),
      )
  })
}

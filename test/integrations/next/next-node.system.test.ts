/** What `mpreg/next` does without a Next.js server. tutorial.long.test.ts covers the rest. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, it, onTestFinished, vi } from 'vitest'
import { ownServer, statusAt } from '../../../src/integrations/next/own-server.ts'
import { createNextNode, isNextDev } from '../../../src/next.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { endLeftovers, startProgram } from '../../support/run-mpreg.ts'

const PROGRAM = fileURLToPath(new URL('./next-program.ts', import.meta.url))

afterEach(endLeftovers)
afterEach(() => vi.unstubAllEnvs())

it.runIf(isPostgresNeeded)('a worker waits for its database, and stops on SIGTERM', async () => {
  const database = await createPostgresServer()
  onTestFinished(() => database.dispose())
  const worker = startProgram(PROGRAM, ['worker'], { DATABASE_URL: database.url })
  await expect.poll(() => worker.stderr, { timeout: 60_000 }).toMatch(/tries again.*ECONNREFUSED/)
  await database.start()
  await worker.printed(/^worker$/m)
  worker.process.kill('SIGTERM')
  expect(await worker.finished).toMatchObject({
    code: 0,
    stderr: expect.stringMatching(/the node is ready.*node stopped/s),
  })
})

it.runIf(isPostgresNeeded)(
  'a server with separate workers stores runs before the first of them',
  async () => {
    const database = await createPostgresServer()
    onTestFinished(() => database.dispose())
    await database.start()
    const server = startProgram(PROGRAM, ['separate'], { DATABASE_URL: database.url })
    await server.printed(/^stored$/m)
    startProgram(PROGRAM, ['worker'], { DATABASE_URL: database.url })
    await server.printed(/^(?:worker|server)$/m)
    expect(server.stdout).toMatch(/^worker$/m)
    expect(server.stderr).not.toContain('ERROR')
  },
)

it('separate workers are refused without a database', async () => {
  const { code, stderr } = await programOnDisk('separate').finished
  expect([code, stderr]).toEqual([1, expect.stringContaining('only through PostgreSQL')])
})

it.for([
  ['with another kind of database', { DATABASE_URL: 'file:./db.sqlite' }, 'MPREG_DATABASE_URL'],
  ['without a database', { NODE_ENV: 'development' }, 'has no storage'],
  ['during the build', { NEXT_PHASE: 'phase-production-build' }, 'no node runs during next build'],
  ['in a serverless function', { VERCEL_REGION: 'fra1' }, 'connect from mpreg/postgres'],
] as const)('no node starts %s', async ([, variables, advice]) => {
  const { code, stderr } = await startProgram(PROGRAM, [], { DATABASE_URL: '', ...variables })
    .finished
  expect([code, stderr]).toEqual([1, expect.stringContaining(advice)])
  expect(stderr).not.toContain('node started')
})

function programOnDisk(mode: string, variables: Record<string, string> = {}) {
  const dataDir = mkdtempSync(path.join(tmpdir(), 'mpreg-next-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  return startProgram(PROGRAM, [mode, dataDir], variables)
}

it.for([
  ['hanging', /^in setup$/m],
  ['nested', /^server$/m],
  ['beside a passive listener', /^server$/m],
] as const)('SIGTERM ends the process: %s', { timeout: 60_000 }, async ([mode, line]) => {
  const program = programOnDisk(mode)
  await program.printed(line)
  program.process.kill('SIGTERM')
  expect(await program.finished).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('node stopped'),
  })
})

it('next dev refuses what a serverless host would refuse', async () => {
  const program = programOnDisk('serverless', { NODE_ENV: 'development', __NEXT_DEV_SERVER: '1' })
  expect((await program.finished).stderr).toContain('node.publish needs a fabric')
})

it('a setup that fails leaves nothing registered', async () => {
  const program = programOnDisk('failing')
  await program.printed(/^registered/m)
  expect(program.stdout).toContain('registered: 0')
})

it('a mistyped option is refused at once', () => {
  expect(() => createNextNode({ authenticat() {} } as object)).toThrow(/authenticat'/)
})

it('an old Next.js gets one sentence', async () => {
  const { stderr } = await startProgram(PROGRAM, ['in an old Next.js'], { DATABASE_URL: '' })
    .finished
  expect(stderr.match(/needs Next.js 15 or later, and this project has 14.2.35/g)).toHaveLength(1)
})

it.for([
  ['next/dist/server/lib/start-server.js', true, { NEXT_RUNTIME: 'nodejs' }],
  ['next start', false, { NEXT_RUNTIME: 'nodejs' }],
  ['next build', false, { NEXT_RUNTIME: 'nodejs', NEXT_PHASE: 'phase-production-build' }],
  ['worker.ts', false, {}],
  ['spawned-worker.ts', false, { NEXT_RUNTIME: 'nodejs' }],
] as const)('with NODE_ENV=development, %s is in development: %s', ([command, is, variables]) => {
  for (const [name, value] of Object.entries({ NODE_ENV: 'development', ...variables }))
    vi.stubEnv(name, value)
  const { argv } = process
  onTestFinished(() => void Object.assign(process, { argv }))
  process.argv = ['node', ...command.split(' ')]
  expect(isNextDev()).toBe(is)
})

it('the request that starts the node goes only to a server of its own process', async () => {
  const server = createServer((_, response) => response.writeHead(204).end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
  vi.stubEnv('PORT', `${address.port}`)
  expect(ownServer()).toEqual(address)
  expect(await statusAt(address, '/', {})).toBe(204)
  await once(server.close(), 'close')
  expect(ownServer()).toBeUndefined()
})

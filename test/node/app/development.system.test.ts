/** The setting `development`, and how the command line finds nodes without `MPREG_URL`. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { createNode } from '../../../src/index.ts'
import { startCommand } from '../../support/run-mpreg.ts'
import { createPostgresServer, isPostgresNeeded } from '../storage/postgres-server.ts'
import { QUIET, startNode } from '../web/web-world.ts'

const APPLICATION = `
  import { createNode } from ${JSON.stringify(join(root, 'src/index.ts'))}
  const node = await createNode({ development: true, port: 0, monitoringPort: 0 })
  node.workflow('review', (run) => run.waitFor('verdict'))
  await node.start()
  node.stopOnSignals()
  const run = await node.workflows.start('review', 'private text', { id: 'first' })
  console.log('ready', run.isNew, node.monitoringUrl)
  console.log('result', await run.result().catch(() => {}))`

function project() {
  const cwd = mkdtempSync(join(tmpdir(), 'mpreg-development-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  writeFileSync(join(cwd, 'app.mjs'), APPLICATION)
  function start(args: string[], env = {}) {
    const running = startCommand(process.execPath, args, { cwd, env })
    onTestFinished(() => void running.process.kill('SIGKILL'))
    return running
  }
  const mpreg = (line: string, env = {}) =>
    start([join(root, 'bin/mpreg'), ...line.split(' ')], env).finished
  return { cwd, mpreg, start }
}

describe('a node in development', () => {
  it('keeps its runs, and lets the developer read and signal them without a token', async () => {
    const { cwd, mpreg, start } = project()
    const first = start(['app.mjs'])
    await first.printed(/ready true/)
    first.process.kill('SIGTERM')
    await first.finished
    expect((await mpreg('doctor')).stderr).toContain('Provide --url')

    const second = start(['app.mjs'])
    const [, monitoring] = await second.printed(/ready false (\S+)\n/)
    expect(readFileSync(join(cwd, '.mpreg/.gitignore'), 'utf8')).toBe('*\n')
    const permissions = async (headers = {}) => {
      const response = await fetch(`${monitoring}/mgmt/v1/whoami`, { headers })
      return ((await response.json()) as { permissions?: string[] }).permissions ?? response.status
    }
    expect(await permissions()).toContain('operate')
    expect(await permissions()).not.toContain('administer')
    expect(await permissions({ Origin: 'https://other.example' })).toBe(403)
    expect(await permissions({ 'X-Forwarded-For': '203.0.113.7' })).toBe(403)
    const job = await fetch(
      `${monitoring}/mgmt/v1/queues/default-cluster/workflow.review/jobs/first`,
    )
    expect(await job.text()).toContain('private text')
    expect(
      await mpreg(
        'act queue job-signal workflow.review --input job_ids=first --input signal=verdict --input value=7 --yes',
      ),
    ).toMatchObject({ code: 0 })
    await second.printed(/result 7/)
    expect(
      (await mpreg('queue list', { DATABASE_URL: 'postgres://127.0.0.1:1/app' })).stdout,
    ).toContain('workflow.review')
    second.process.kill('SIGKILL')
    await second.finished
    expect((await mpreg('doctor')).stderr).toContain('Provide --url')
  }, 60_000)

  it('is refused in production, and on an address that other machines reach', async () => {
    const settings = { ...QUIET, development: true }
    await expect(createNode(settings, { environment: { NODE_ENV: 'production' } })).rejects.toThrow(
      'NODE_ENV is production',
    )
    for (const open of [
      { host: '0.0.0.0' },
      { monitoringHost: '0.0.0.0' },
      { dnsListenHost: '0.0.0.0' },
      { listen: ['ws://0.0.0.0:0'] },
    ])
      await expect(createNode({ ...settings, ...open })).rejects.toThrow(
        'must be a loopback address',
      )
  })

  it('stays on loopback with a database, and leaves a chosen storage alone', async () => {
    const settingsOf = async (more: object) =>
      (await createNode({ ...QUIET, development: true, ...more })).settings
    expect(await settingsOf({ databaseUrl: 'postgres://127.0.0.1:1/app' })).toMatchObject({
      host: '127.0.0.1',
      persistenceConfig: { mode: 'postgres' },
    })
    expect(await settingsOf({ persistenceConfig: { mode: 'off' } })).toMatchObject({
      persistenceConfig: null,
    })
  })
})

it.skipIf(!isPostgresNeeded)(
  'finds the nodes of DATABASE_URL for the command line',
  async () => {
    const { cwd, mpreg } = project()
    const server = await createPostgresServer()
    onTestFinished(() => server.dispose())
    await server.start()
    const env = { DATABASE_URL: server.url }
    expect(await mpreg('queue list', env)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('No node is running'),
    })
    const replica = {
      databaseUrl: server.url,
      host: '127.0.0.1',
      monitoringEnabled: true,
      monitoringPort: 0,
    }
    await (await startNode(replica)).declareQueue('mails')
    expect((await mpreg('queue list', env)).stdout).toContain('mails')
    expect(await mpreg('node ready', env)).toMatchObject({ code: 0 })

    const unset = { DATABASE_URL: undefined, NODE_ENV: undefined } as never
    const dead = 'DATABASE_URL=postgres://127.0.0.1:1/app'
    mkdirSync(join(cwd, '.env'))
    writeFileSync(join(cwd, '.env.development'), dead)
    writeFileSync(join(cwd, '.env.production.local'), dead)
    writeFileSync(join(cwd, '.env.local'), `\ufeffOWN="${server.url}"\r\nDATABASE_URL=$OWN\r\n`)
    expect(await mpreg('queue list', unset)).toMatchObject({
      stdout: expect.stringContaining('mails'),
      stderr: expect.stringContaining('DATABASE_URL in .env.local'),
    })
    expect((await mpreg('doctor', { DATABASE_URL: '' })).stderr).toContain('Provide --url')

    await (await startNode({ ...replica, clusterId: 'other' })).declareQueue('invoices')
    expect((await mpreg('queue list', env)).stderr).toContain('MPREG_CLUSTER_ID')
    expect((await mpreg('queue list', { ...env, MPREG_CLUSTER_ID: 'other' })).stdout).toContain(
      'invoices',
    )
    expect(
      (await mpreg('queue list', { DATABASE_URL: 'mysql://127.0.0.1:1/app' })).stderr,
    ).toContain('Provide --url')
    const down = await mpreg('queue list', {
      DATABASE_URL: 'postgres://app:hunter2@127.0.0.1:1/app',
    })
    expect(down.stderr).toContain('cannot be found through DATABASE_URL')
    expect(down.stderr).not.toContain('hunter2')
  },
  60_000,
)

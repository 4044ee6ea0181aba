/** Follows docs/operate/jobs.md with real processes, PostgreSQL and a debugger. */

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { connect, createNode, type Node, type RunContext } from '../../../src/index.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { startCommand } from '../../support/run-mpreg.ts'
import { useDatabase } from '../database-client/database.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { suspended } from '../workflows/flows.ts'

const inProject = (file: string) => new URL(`../../../${file}`, import.meta.url)
const MPREG = fileURLToPath(inProject('bin/mpreg'))
const folder = mkdtempSync(join(tmpdir(), 'mpreg-replay-'))
afterAll(() => rmSync(folder, { recursive: true }))

const QUIET = {
  host: '127.0.0.1',
  port: 0,
  monitoringEnabled: false,
  logLevel: 'CRITICAL',
} as const
const ORDER = `async (run) => {
  const quote = await run.step('quote', () => effect({ amount: 40, currency: 'EUR' }))
  // before hold
  await run.step('hold', () => effect('held'))
  return run.waitFor('approval')
}`
const START = `const node = await createNode({ databaseUrl: process.env.DATABASE_URL })
node.workflow('order', order)
node.consume('mails', effect)
await node.start()
console.log('the worker has started')`

/** Writes a worker whose effects leave a file. The function begins in line 4. */
function writeWorker(file: string, order = ORDER, start = START): string {
  const head = `import { writeFileSync } from 'node:fs'; import { createNextNode } from '${inProject('src/next.ts')}'
import { connect, createNode, hotNode } from '${inProject('src/index.ts')}'
const effect = (value) => (writeFileSync('effect', ''), value)`
  writeFileSync(join(folder, file), `${head}\nconst order = ${order}\n${start}\n`)
  return file
}

const mpreg = (words: string[], env: Record<string, string> = {}) =>
  startCommand(process.execPath, [MPREG, 'workflow', ...words], { cwd: folder, env }).finished

async function openOrders(node: Node, ids: string[]): Promise<void> {
  const order = new Function('effect', `return ${ORDER}`)((value: unknown) => value)
  await using worker = node.workflow('order', order as (run: RunContext) => unknown)
  await worker.ready
  for (const id of ids) await suspended(await node.workflows.start('order', { id }, { id }))
}

describe.runIf(isPostgresNeeded)('with the read-only role of the guide', () => {
  const database = useDatabase()
  const env = { DATABASE_URL: '' }
  beforeAll(async () => {
    await openOrders(database.node, ['order-16', 'order-17'])
    const guide = readFileSync(inProject('docs/operate/jobs.md'), 'utf8')
    await database.sql(/```sql\n(.*?)```/s.exec(guide)?.[1] ?? '')
    await database.sql('ALTER ROLE deploy_check SET default_transaction_read_only = on')
    env.DATABASE_URL = Object.assign(new URL(database.url), { username: 'deploy_check' }).href
    const exported = await mpreg(['export', 'order', 'order-17'], env)
    expect(exported.stderr).toBe('')
    writeFileSync(join(folder, 'run.json'), exported.stdout)
  })

  it('the check passes the same code, however it starts its worker, and runs no step', async () => {
    const starts = [
      START,
      "void createNextNode({ setup: async (node) => node.workflow('order', order) }).runWorker()",
      "void connect('ws://127.0.0.1:1').then((client) => client.workflow('order', order))",
      "(await hotNode('shop', () => createNode())).untyped.workflow('order', order)",
    ]
    for (const start of starts) {
      const { code, stdout } = await mpreg(
        ['check', writeWorker('same.mjs', ORDER, `;${start}`)],
        env,
      )
      expect([code, stdout], start).toEqual([
        0,
        'order: replayed 2 open runs and 0 finished.\n\nThe code fits these runs.\n',
      ])
    }
    expect(existsSync(join(folder, 'effect'))).toBe(false)
  })

  it('the check groups the runs that would repeat a step, with an example and a line', async () => {
    const file = writeWorker('renamed.mjs', ORDER.replace("'hold'", "'reserve'"))
    const { code, stdout } = await mpreg(['check', file], env)
    expect(code).toBe(1)
    expect(stdout).toContain('2 open runs of order would repeat a step.\n  At renamed.mjs:7\n')
    expect(stdout).toMatch(/Example: mpreg workflow export order order-1[67] > run.json/)
    const { groups } = JSON.parse((await mpreg(['check', file, '--json'], env)).stdout)
    expect(groups).toMatchObject([{ kind: 'repeats', step: 'hold', openRuns: 2 }])
  })

  it('the check fails for open runs whose workflow the code has lost', async () => {
    const worker = database.node.workflow('refund', (run) => run.waitFor('approval'))
    const run = await database.node.workflows.start('refund', null)
    onTestFinished(() => run.cancel('over', { force: true }).then(() => worker.stop()))
    const { code, stdout } = await mpreg(['check', writeWorker('same.mjs')], env)
    expect([code, stdout]).toEqual([1, expect.stringContaining('workflow refund has open runs')])
    const selected = await mpreg(['check', writeWorker('same.mjs'), '--workflow', 'order'], env)
    expect(selected.code).toBe(0)
  })

  it('the check reads encrypted runs with the keys of the code, and fails without them', async () => {
    const encryption = { current: 'k1', keys: { k1: 'ab'.repeat(32) } }
    const databaseUrl = await database.another()
    const node = await createNode({ ...QUIET, databaseUrl }, { encryption })
    onTestFinished(() => node.stop())
    await node.start()
    await openOrders(node, ['order-1'])
    const start = START.replace('URL })', `URL }, ${JSON.stringify({ encryption })})`)
    const given = { DATABASE_URL: databaseUrl }
    const checked = await mpreg(['check', writeWorker('keys.mjs', ORDER, start)], given)
    expect([checked.code, checked.stdout]).toEqual([0, expect.stringContaining('replayed 1 open')])
    const { code, stderr } = await mpreg(['check', writeWorker('same.mjs')], given)
    expect([code, stderr]).toEqual([3, expect.stringMatching(/key 'k1'.* pass --url/s)])
  })

  it('a replay prints what the guide shows', async () => {
    const reading = ORDER.replace('// before hold', 'quote.total.toFixed(2)')
    const { code, stdout } = await mpreg(['replay', 'run.json', writeWorker('shape.mjs', reading)])
    const guide = readFileSync(inProject('docs/operate/jobs.md'), 'utf8')
    const shown = /```text\n(.*?)```/s.exec(guide)?.[1] ?? ''
    expect([code, stdout]).toEqual([1, shown.replace('workflows/order.ts:9', 'shape.mjs:6')])
  })

  it('a check that could not be made says why, and never passes', async () => {
    const elsewhere = { ...env, MPREG_CLUSTER_ID: 'other' }
    const down = { DATABASE_URL: 'postgres://mpreg@127.0.0.1:1/mpreg' }
    const other = join(folder, 'other')
    mkdirSync(join(other, 'node_modules/mpreg'), { recursive: true })
    writeFileSync(join(other, 'node_modules/mpreg/package.json'), '{ "name": "mpreg" }')
    writeFileSync(join(other, 'worker.mjs'), "import 'mpreg'")
    const cases: [string, Record<string, string>, RegExp][] = [
      ['missing.mjs', env, /missing.mjs is not a file/],
      [writeWorker('throws.mjs', ORDER, 'missing()'), env, /at throws.mjs:10: ReferenceError/],
      [writeWorker('exits.mjs', ORDER, `${START}\nprocess.exit(0)`), env, /ended the process/],
      [
        writeWorker('new.mjs', ORDER, START.replace("'order'", "'new'")),
        env,
        /nothing was checked/,
      ],
      [writeWorker('same.mjs'), elsewhere, /no queues .* of cluster 'other'.* MPREG_CLUSTER_ID/],
      [
        writeWorker('late.mjs', ORDER, `${START}\nsetTimeout(() => missing())`),
        env,
        /has thrown, at late.mjs:15/,
      ],
      [join(other, 'worker.mjs'), env, /this command is another copy/],
      ['same.mjs', down, /cannot be read through DATABASE_URL/],
    ]
    for (const [file, given, message] of cases) {
      const { code, stderr } = await mpreg(['check', file], given)
      expect([code, stderr]).toEqual([3, expect.stringMatching(message)])
    }
  })

  it('a debugger stops in the function, sees the stored value, and may stay for long', async () => {
    const file = writeWorker('debugged.mjs', ORDER.replace('// before hold', 'debugger'))
    const words = ['--inspect-wait=127.0.0.1:0', MPREG, 'workflow', 'replay', 'run.json', file]
    const replaying = startCommand(process.execPath, words, { cwd: folder })
    await expect.poll(() => replaying.stderr).toContain('ws://')
    const socket = new WebSocket(/ws:\S+/.exec(replaying.stderr)?.[0] ?? '')
    const send = (method: string, params = {}) =>
      socket.send(JSON.stringify({ id: 1, method, params }))
    const seen = Promise.withResolvers<unknown>()
    socket.onopen = () =>
      ['Debugger.enable', 'Runtime.runIfWaitingForDebugger'].map((one) => send(one))
    socket.onmessage = ({ data }) => {
      const { method, params, result } = JSON.parse(data)
      const callFrameId = method === 'Debugger.paused' && params.callFrames[0].callFrameId
      if (callFrameId)
        send('Debugger.evaluateOnCallFrame', { callFrameId, expression: 'quote.amount' })
      if (result?.result !== undefined) seen.resolve(result.result.value)
    }
    expect(await seen.promise).toBe(40)
    // This is longer than a function may await something that is not a step.
    await new Promise((resolve) => setTimeout(resolve, 5_500))
    socket.close()
    expect(await replaying.finished).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('The code fits the history of this run.'),
    })
  })
})

describe('through a node', () => {
  it('only a token that may read payloads can export a run', async () => {
    const node = await startQueueNode('Ada', {
      authTokens: { lister: 'l', pipeline: 'p' },
      tokenRights: {
        lister: { call: ['queue_job_list', 'queue_job_status'] },
        pipeline: { call: ['queue_job_list', 'queue_job_details'] },
      },
    })
    onTestFinished(() => node.stop())
    await openOrders(node, ['order-17'])
    const as = (token: string) => ['--url', node.url, '--token', token]
    const refused = await mpreg(['export', 'order', 'order-17', ...as('l')])
    expect([refused.code, refused.stdout]).toEqual([1, ''])
    expect(refused.stderr).toContain("may not call 'queue_job_export'")
    const file = writeWorker('same.mjs')
    expect(await mpreg(['check', file, ...as('l')])).toMatchObject({ code: 3 })
    expect(await mpreg(['check', file, ...as('p')])).toMatchObject({ code: 0 })
  })

  it("an application's user cannot export even their own run", async () => {
    const { logIn, node } = await startSite()
    node.workflow('order', (run) => run.waitFor('approval'))
    const { id, queue } = await node.workflows.start('order', null, { user: 'ada' })
    const ada = await logIn({ id: 'ada', submit: [queue], call: ['*'] })
    await expect(ada.call('queue_job_export', queue, id)).rejects.toMatchObject({
      code: 'forbidden',
    })
  })

  it('a run that is larger than an answer is exported whole', async () => {
    const node = await startQueueNode('Ada', { clientMessageBytesMax: 1_000_000 })
    onTestFinished(() => node.stop())
    const define = `async (run) => {
      let length = 0
      for (let n = 0; n < 12; n++) length += (await run.step('page-' + n, () => 'é'.repeat(200_000))).length
      return length
    }`
    node.workflow('order', new Function(`return ${define}`)())
    await using client = await connect(node.url)
    await (await client.workflows.start('order', null, { id: 'big' })).result()
    const { stdout } = await mpreg(['export', 'order', 'big', '--url', node.url])
    writeFileSync(join(folder, 'big.json'), stdout)
    const replayed = await mpreg(['replay', 'big.json', writeWorker('big.mjs', define)])
    expect(replayed.stdout).toContain('The code returns 2400000, as the run did.')
  })
})

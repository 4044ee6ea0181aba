/** Every call that needs a key, from every kind of caller, while that key is missing. */
import { describe, expect, it } from 'vitest'
import { connect, isEncryptionError, type Node, type ServerMethods } from '../../../src/index.ts'
import * as postgres from '../../../src/postgres.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { inTransaction, newName, poolOf, useDatabase } from '../database-client/database.ts'
import { withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn } from './nodes.ts'

type Caller = Pick<Node, 'workflows'> &
  Record<
    'send' | 'submit',
    (queue: string, payload: number, options: Options) => Promise<unknown>
  > &
  ServerMethods &
  Partial<Pick<Node, 'call'>>
type Options = Pick<NonNullable<Parameters<Node['send']>[2]>, 'transaction'>
type Ways = Record<string, (caller: Caller, options: Options) => Promise<unknown> | undefined>

const WITHOUT_KEY = { ...withKeys('other'), keyFor: () => 'lost' }
const open = ({ workflows }: Caller) => workflows.get('ask', 'open')
const ended = ({ workflows }: Caller) => workflows.get('ask', 'ended')

const WRITES: Ways = {
  send: (caller, options) => caller.send('mails', 1, options),
  submit: (caller, options) => caller.submit('mails', 1, options),
  start: ({ workflows }, options) => workflows.start('ask', true, options),
  signal: (caller, options) => open(caller).signal('go', 1, options),
  event: ({ events }, options) => events.send('asked', true, options),
}
const WAYS: Ways = {
  ...WRITES,
  startOrSignal: ({ workflows }) =>
    workflows.startOrSignal('ask', true, { id: 'open', signal: 'go', value: 1 }),
  schedule: ({ workflows }) => workflows.schedule('ask', 'nightly', { cron: '0 2 * * *' }),
  request: (caller) => open(caller).request('go', 1),
  'repeated request': (caller) => ended(caller).request('go', 1, { id: 'answered' }),
  status: (caller) => ended(caller).status(),
  result: (caller) => ended(caller).result(),
  watch: (caller) => ended(caller).watch().next(),
  output: (caller) => ended(caller).output()[Symbol.asyncIterator]().next(),
  fork: ({ workflows }) => workflows.fork('ask', 'ended', { from: 'say' }),
  export: (caller) => caller.call?.('queue_job_export', 'workflow.ask', 'ended'),
  'one of several results': (caller) =>
    Promise.race([open(caller).result(), ended(caller).result()]),
}

function serve(node: Node) {
  return node.workflow(
    'ask',
    async (run) => {
      await run.step('say', ({ output }) => output.write('a secret'))
      return run.answer('go', () => 'a secret')
    },
    { on: 'asked' },
  ).ready
}

/** Stores an open and an ended run, and returns a node that has lost their key. */
async function loseKey(storage: Parameters<typeof nodesOn>[0]) {
  const { start } = nodesOn(storage)
  const first = await start(withKeys('lost'))
  await first.declareQueue('mails')
  await serve(first)
  const done = await first.workflows.start('ask', true, { id: 'ended' })
  await done.request('go', 1, { id: 'answered' })
  await done.result()
  const run = await first.workflows.start('ask', true, { id: 'open' })
  await eventually(async () => expect((await run.status()).state).toBe('suspended'))
  await first.stop()
  const node = await start(WITHOUT_KEY)
  await serve(node)
  return node
}

async function expectKeyError(way: string, call: Promise<unknown> | undefined): Promise<void> {
  // `mpreg/postgres` has no `call`, and so cannot export.
  if (call === undefined) return
  const error = await call.catch((thrown: unknown) => thrown)
  expect.soft(isEncryptionError(error), `${way}: ${error}`).toBe(true)
  expect.soft(Object(error).name, way).toMatch(/^(OperationRefused|Rpc)Error$/)
  expect.soft(String(error), way).toContain("lacks the encryption key 'lost'")
}

async function expectKeyErrors(callers: Record<string, Caller>): Promise<void> {
  for (const [who, caller] of Object.entries(callers))
    for (const [way, ask] of Object.entries(WAYS))
      await expectKeyError(`${way} of ${who}`, ask(caller, {}))
}

it('every caller recognises a missing key in SQLite', async () => {
  const node = await loseKey(inSqlite())
  const peer = await nodesOn({ peers: [node.url], enableDefaultQueue: false }).start()
  await eventually(() => peer.jobs.list('mails'))
  await using client = await connect(node.url)
  await expectKeyErrors({ node, client, peer: peer as typeof node })
}, 120_000)

it('no other failure is taken for a missing key', async () => {
  const node = await nodesOn({}).start(withKeys('k1'))
  await node.declareQueue('full', { maxSize: 1 })
  await node.send('full', 1)
  const calls = [node.send('full', 2), node.call('queue_job_export', 'full', 7)]
  const errors = await Promise.all(calls.map((call) => call.catch((error: unknown) => error)))
  expect(errors).toMatchObject([{ name: 'OperationRefusedError' }, { name: 'RpcError' }])
  const foreign = Object.assign(new Error('no key'), { name: 'EncryptionError' })
  expect([...errors, foreign, undefined].filter(postgres.isEncryptionError)).toEqual([])
})

describe.runIf(isPostgresNeeded)('in PostgreSQL', () => {
  const database = useDatabase()

  it('every caller recognises a missing key, also in a transaction', async () => {
    const storage = { databaseUrl: database.url, clusterId: newName() }
    const node = await loseKey(storage)
    await using client = await connect(node.url)
    await using direct = await postgres.connect({ ...storage, encryption: WITHOUT_KEY })
    const callers = { node, client, direct }
    await expectKeyErrors(callers)
    const pool = poolOf(database.url)
    for (const [who, caller] of Object.entries(callers))
      for (const [way, ask] of Object.entries(WRITES))
        await expectKeyError(
          `${way} of ${who} in a transaction`,
          inTransaction(pool, async (transaction) => ask(caller, { transaction })),
        )
  }, 120_000)
})

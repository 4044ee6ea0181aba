/**
 * One replica of the assistant. start.sh runs three of them. In your own project, import from
 * 'mpreg', 'mpreg/client' and 'mpreg/react'.
 */
import express from 'express'
import { SignJWT } from 'jose'
import {
  type Call,
  createNode,
  RpcError,
  settingsFromEnvironment,
  topicSegment,
} from '../../src/index.ts'
import { runAgent } from './agent.ts'
import { contract } from './contract.ts'
import { listTurns, saveTurn } from './services.ts'

const { DATABASE_URL, LOGIN_SECRET = '', PORT = '3000' } = process.env
const storage = DATABASE_URL
  ? { databaseUrl: DATABASE_URL }
  : { persistenceConfig: { mode: 'sqlite', dataDir: 'node' } as const }
const node = await createNode({ ...storage, ...settingsFromEnvironment() }, { contract })

function userOf({ caller }: Call): string {
  if (caller.user === undefined) throw new RpcError({ code: 401, message: 'log in first' })
  return caller.user.id
}

/** The grant `submit` would let users cancel their runs, but also start them with any input. */
async function ownRun(call: Call, runId: string) {
  if (!(await listTurns(userOf(call))).some((turn) => turn.runId === runId))
    throw new RpcError({ code: 404, message: 'you have no such answer' })
  return node.workflows.get('answer', runId)
}

node.register('chat.turns', (call) => listTurns(userOf(call)), { withCall: true })
node.register(
  'chat.ask',
  async (call, question) => {
    const user = userOf(call)
    const tenant = user.slice(user.lastIndexOf('@') + 1)
    // Only this user can read the run. It counts against the tenant's limit, and it supersedes the
    // open run of the user's chat.
    const options = { user, fairKey: tenant, replaceKey: 'chat' }
    const run = await node.workflows.start('answer', { user, question }, options)
    await saveTurn(user, { runId: run.id, question })
    node.publish(`user.${topicSegment(user)}.asked`, run.id)
  },
  { withCall: true },
)
node.register(
  'chat.stop',
  async (call, runId) => {
    await (await ownRun(call, runId)).cancel('the user pressed Stop')
  },
  { withCall: true },
)
node.register(
  'chat.decide',
  async (call, runId, decision) => {
    await (await ownRun(call, runId)).signal('approval', decision)
  },
  { withCall: true },
)
runAgent(node)
await node.start()

const app = express().use(express.static('public'))
// This login believes any address. Replace it with your own, or with an identity provider.
app.post('/login/:user', async ({ params }, response) => {
  const token = new SignJWT({ sub: params.user }).setIssuedAt().setProtectedHeader({ alg: 'HS256' })
  response.json(await token.setExpirationTime('1h').sign(Buffer.from(LOGIN_SECRET)))
})
const server = app.listen(Number(PORT), '127.0.0.1', () =>
  console.log(`process ${process.pid} is ready at http://127.0.0.1:${PORT}/`),
)
node.attach(server, {
  dashboard: '/admin',
  jwt: {
    secret: LOGIN_SECRET,
    grant: ({ id }) => ({
      call: ['chat.*'],
      subscribe: [`user.${topicSegment(id)}.#`],
      jobs: ['workflow.answer'],
    }),
  },
})
node.stopOnSignals()

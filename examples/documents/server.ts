/**
 * One replica of the document service. start.sh runs three of them. In your own project, import
 * from 'mpreg', 'mpreg/client' and 'mpreg/react'.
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
import { contract } from './contract.ts'
import { addDocument, listDocuments, saveFile } from './services.ts'
import { processDocuments } from './workflow.ts'

const { DATABASE_URL, LOGIN_SECRET = '', PORT = '3000' } = process.env
const storage = DATABASE_URL
  ? { databaseUrl: DATABASE_URL }
  : { persistenceConfig: { mode: 'sqlite', dataDir: 'node' } as const }
const node = await createNode({ ...storage, ...settingsFromEnvironment() }, { contract })

function userOf({ caller }: Call): string {
  if (caller.user === undefined) throw new RpcError({ code: 401, message: 'log in first' })
  return caller.user.id
}

node.register('documents.list', (call) => listDocuments(userOf(call)), { withCall: true })
node.register(
  'documents.upload',
  async (call, name, bytes) => {
    const owner = userOf(call)
    const input = { owner, name, file: await saveFile(bytes) }
    // The option `user` lets the owner follow the run, and no other user.
    const run = await node.workflows.start('document', input, { user: owner })
    await addDocument(owner, { runId: run.id, name })
    node.publish(`user.${topicSegment(owner)}.uploaded`, { runId: run.id, name })
  },
  { withCall: true },
)
node.register(
  'documents.decide',
  async (call, runId, isApproved) => {
    const own = await listDocuments(userOf(call))
    if (!own.some((document) => document.runId === runId))
      throw new RpcError({ code: 404, message: 'you have no such document' })
    await node.workflows.get('document', runId).signal('approval', isApproved)
  },
  { withCall: true },
)
await node.start()
await processDocuments(node)

const app = express().use(express.static('public'))
// This login believes any name. Replace it with your own, or with an identity provider.
app.post('/login/:user', async ({ params }, response) => {
  const token = new SignJWT({ sub: params.user }).setProtectedHeader({ alg: 'HS256' })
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
      call: ['documents.*'],
      subscribe: [`user.${topicSegment(id)}.#`],
      jobs: ['workflow.document'],
    }),
  },
})
node.stopOnSignals()

import { expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/node/app/index.ts'
import { connected, listen, pagesServer, QUIET } from '../../node/web/web-world.ts'
import { authenticate, listRuns, tokenOf } from './users-world.ts'

it.each([
  [1, 'every run', () => false],
  [0, "only another user's run", (user: { id: string }) => user.id === 'ada'],
])('logs %i hints if canFollow hides %s from the lists', async (count, _, canFollow) => {
  const lines: string[] = []
  const logSink = (line: string) => void lines.push(line)
  const node = await createNode({ ...QUIET, logLevel: 'INFO' }, { logSink })
  onTestFinished(() => node.stop())
  await node.start()
  const server = pagesServer()
  node.attach(server, { authenticate, canFollow })
  const url = `ws://${await listen(server)}/mpreg`
  await node.declareQueue('workflow.import')
  await node.workflows.start('import', null)
  for (const id of ['ada', 'bob']) {
    const client = await connected({ url, authToken: tokenOf({ id, list: ['workflow.import'] }) })
    await listRuns(client, { workflow: 'import' })
  }
  expect(lines.filter((line) => line.includes('canFollow'))).toHaveLength(count)
})

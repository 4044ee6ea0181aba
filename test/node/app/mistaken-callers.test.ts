/** A caller's mistake or bad timing is reported as what it is. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { connect } from '../../../src/client-node.ts'
import { createNode, type SettingsInput } from '../../../src/node/app/index.ts'

async function started(settings: SettingsInput) {
  const node = await createNode({ host: '127.0.0.1', port: 0, logLevel: 'CRITICAL', ...settings })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

it('counts the customers of one application as separate callers of a failing function', async () => {
  const authTokens = { ada: 'token-of-ada', bob: 'token-of-bob', cy: 'token-of-cy' }
  const node = await started({ authTokens, monitoringPort: 0, monitoringToken: 'to-monitor' })
  node.register('parse', (text: string) => JSON.parse(text))
  const clients = await Promise.all(
    Object.values(authTokens).map((authToken) => connect({ url: node.url, authToken })),
  )
  for (let round = 0; round < 3; round++) {
    for (const client of clients) await client.call('parse', '1')
    for (let no = 0; no < 10; no++) await clients[1]?.call('parse', '{').catch(() => {})
  }
  await Promise.all(clients.map((client) => client.close()))
  expect(node.diagnosis().failures).toMatchObject([{ failed: 30, callers: 3, callers_failed: 1 }])
})

it('does not tell a send that overlaps the stop that its queue is missing', async () => {
  const node = await started({ enableDefaultQueue: true, monitoringEnabled: false })
  await node.declareQueue('mails')
  node.use({
    before: () => vi.waitUntil(() => node.queues?.get('mails') === undefined) as Promise<never>,
  })
  const sent = node.send('mails', 1).catch((error) => error)
  await node.stop()
  expect(await sent).toMatchObject({ errorCode: 'node_stopping' })
})

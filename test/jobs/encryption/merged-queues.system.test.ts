import { expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { withKeys } from './keys.ts'
import { eventually, inSqlite, nodesOn } from './nodes.ts'

const waiting = async (node: Node) =>
  (await node.anywhere.queues.peek('mails')).map(({ payload }) => payload)

it('an encrypted message survives a merge into a node without keys', async () => {
  const { start } = nodesOn(inSqlite())
  // Of two queues, the one that was declared first stays.
  const target = await start()
  await target.declareQueue('mails')
  const storage = { ...inSqlite(), name: 'source' }
  const alone = await nodesOn(storage).start(withKeys('k1'))
  await alone.declareQueue('mails')
  await alone.send('mails', 'Ada')
  await alone.stop()

  const source = await nodesOn({ ...storage, peers: [target.url] }).start(withKeys('k1'))
  // The request does nothing until the node has set its queue aside.
  await eventually(async () => {
    await source.call('queue_merge', 'mails')
    expect(await waiting(target)).toHaveLength(1)
  })
  await source.stop()
  await target.stop()
  expect(await waiting(await start(withKeys('k1')))).toEqual(['Ada'])
})

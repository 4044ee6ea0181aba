/** A node that starts runs during an erasure, and kills itself while the file is half scrubbed. */
import { createNode } from '../../../src/index.ts'
import { GroupCommit } from '../../../src/node/storage/sqlite/group-commit.ts'
import { MARKER } from '../../node/storage/scrub-model.ts'

const node = await createNode(JSON.parse(process.argv[2] as string))
await node.start()
const tags = { customer: 'c-17' }
for (const queue of ['documents', 'workflow.order']) await node.declareQueue(queue)
for (let n = 0; n < 20; n++) await node.send('documents', MARKER.repeat(100_000), { tags })

const { ask } = GroupCommit.prototype
let steps = 0
GroupCommit.prototype.ask = async function (this: GroupCommit, asked) {
  if (asked !== 'scrub') return ask.call(this, asked)
  await node.workflows.start('order', null, { id: `order-${++steps}` })
  if (steps === 3) setTimeout(() => process.kill(process.pid, 'SIGKILL'), 5)
  return ask.call(this, asked)
}
await node.erase({ tags })
await node.stop()

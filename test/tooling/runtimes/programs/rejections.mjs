/** Leaves a rejection unhandled for a while in a run, and then one outside any run. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from 'mpreg'

if (process.env.LISTENS) process.once('unhandledRejection', () => process.exit(7))
const node = await createNode({ logLevel: 'CRITICAL' })
node.workflow('upload', async () => {
  const thumbnail = Promise.reject(new Error('not a picture'))
  await sleep(20)
  return thumbnail.catch(({ message }) => message)
})
await node.start()
console.log(await (await node.workflows.start('upload', null)).result())
setTimeout(() => Promise.reject(new Error('a mistake of the application')), 1)

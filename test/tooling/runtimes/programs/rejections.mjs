/** Leaves rejections unhandled for a while in a run, and then one outside any run. */
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from 'mpreg'

const WAYS = [
  (promise) => promise,
  (promise) => promise.then(() => {}),
  (promise) => promise.finally(async () => {}),
  (promise) => Promise.all([promise]),
  (promise) => Promise.race([promise]),
  (promise) => new Promise((resolve) => resolve(promise)),
  async (promise) => promise,
]

if (process.env.LISTENS) process.once('unhandledRejection', () => process.exit(7))
const node = await createNode({ logLevel: 'CRITICAL' })
node.workflow('upload', async () => {
  const thumbnails = WAYS.map((pass) => pass(Promise.reject(new Error('not a picture'))))
  await sleep(20)
  return Promise.all(thumbnails).catch(({ message }) => message)
})
await node.start()
console.log(await (await node.workflows.start('upload', null)).result())
setTimeout(() => Promise.reject(new Error('a mistake of the application')).then(() => {}), 1)

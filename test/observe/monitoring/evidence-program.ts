/** A node whose functions fail and crash. It prints its addresses once it runs. */
import { createNode, setAttribute } from '../../../src/index.ts'

const node = await createNode(JSON.parse(process.env.SETTINGS as string))
node.register('charge', (customer: string) => {
  setAttribute('customer', customer)
  throw new RangeError(`no card of ${customer}@example.com`)
})
node.register('crash', (customer: string) => {
  setImmediate(() => {
    throw new SyntaxError(`the end of ${customer}@example.com`)
  })
})
node.stopOnSignals()
await node.start()
console.log(`ready ${node.url} ${node.monitoringUrl}`)
if (process.env.CRASHES) await node.call('crash', 'ada-lovelace')

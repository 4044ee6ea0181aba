/** A node whose functions fail and crash. It prints its addresses once it runs. */
import { createNode, setAttribute } from '../../../src/index.ts'

const node = await createNode(JSON.parse(process.argv[2] as string))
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
if (process.argv[3] === 'crash') await node.call('crash', 'ada-lovelace')

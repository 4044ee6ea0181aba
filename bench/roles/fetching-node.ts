/** A node of the given checkout that calls its own function, which fetches a URL after an await. */
import { promiseLoad } from '../load.ts'
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

const { checkout, url } = roleInput<{ readonly checkout: string; readonly url: string }>()
const node = await createBenchNode({}, { checkout })
node.register('bench.fetch', async () => {
  await Promise.resolve()
  return (await fetch(url)).text()
})
await node.start()
serveRole(promiseLoad(() => node.call('bench.fetch')))

/** A node with a web server, which runs until it gets a signal. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createNode } from 'mpreg'

const node = await createNode({ ...JSON.parse(process.env.SETTINGS), anonymousAccess: 'web' })
node.register('inThread', { module: new URL('thread.mjs', import.meta.url), export: 'isInThread' })
node.register('relay', (name) => node.call(name))
node.register('lastWords', async () => {
  const signalled = once(process, 'SIGTERM')
  process.kill(process.pid, 'SIGTERM')
  await signalled
  return 'goodbye'
})
node.workflow('order', (run, item) => run.step('charge', () => item.length * 25))
await node.start()
const server = createServer((request, response) => request.pipe(response))
await once(server.listen(0, '127.0.0.1'), 'listening')
node.attach(server, { path: '/live' })
node.stopOnSignals()
const web = `127.0.0.1:${server.address().port}`
console.log(JSON.stringify({ url: node.url, monitoringUrl: node.monitoringUrl, web }))

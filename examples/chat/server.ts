/**
 * A chat that shows who is in the room. The web page and its live updates share one port, and the
 * server needs no code of its own to handle messages or members.
 *
 *     node examples/chat/server.ts [PORT]     then open the printed address in two tabs
 *
 * In your own project, import from 'mpreg' and bundle page.js with your usual bundler.
 */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { build } from 'rolldown'
import { createNode } from '../../src/index.ts'

const input = path.join(import.meta.dirname, 'page.js')
const { output } = await build({ input, write: false })
const files = new Map([
  ['/', { type: 'text/html', body: readFileSync(path.join(import.meta.dirname, 'index.html')) }],
  ['/page.js', { type: 'text/javascript', body: Buffer.from(output[0].code) }],
])

const server = createServer((request, response) => {
  const file = files.get(request.url?.split('?')[0] ?? '')
  if (file === undefined) response.writeHead(404).end()
  else response.writeHead(200, { 'content-type': `${file.type}; charset=utf-8` }).end(file.body)
})

// Every visitor can read the browser's token, so the token only grants access to the chat topics.
// Permission to subscribe to a topic includes access to its presence.
const node = await createNode({
  port: 0,
  monitoringEnabled: false,
  logLevel: 'ERROR',
  authTokens: { pages: 'public' },
  tokenRights: { pages: { subscribe: ['chat.*'], publish: ['chat.*'] } },
})
node.attach(server)
node.stopOnSignals()
await node.start()
await once(server.listen(Number(process.argv[2] ?? 3000), '127.0.0.1'), 'listening')
console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`)

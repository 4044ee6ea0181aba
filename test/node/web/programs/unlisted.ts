/**
 * An application that passes none of its components to `stopOnSignals`. Its argument selects what
 * it runs besides the node.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createNode } from '../../../../src/node/app/index.ts'

const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'WARNING' })
await node.start()
node.stopOnSignals()
if (process.argv[2] === 'server') await once(createServer().listen(0, '127.0.0.1'), 'listening')
if (process.argv[2] === 'request') {
  const server = createServer((_request, response) => {
    console.log('request began')
    process.stdin.once('data', () => response.end('answered'))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  console.log((server.address() as AddressInfo).port)
} else console.log('ready')

if (process.argv[2] === 'interval') {
  process.stdin.once('data', () => {
    let left = 8
    const flushing = setInterval(() => {
      if (--left > 0) return
      clearInterval(flushing)
      console.log('flushed')
    }, 1_000)
  })
}

// The test writes a line to standard input when the work may finish.
await once(process.stdin, 'data')
process.stdin.destroy()
console.log('work ended')

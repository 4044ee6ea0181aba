/** A node that uses up all file descriptors but one, and then prints its monitoring URL. */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { createNode } from '../../../src/index.ts'

const node = await createNode({
  ...{ defaults: '0.8', host: '127.0.0.1', port: 0, monitoringPort: 0, logLevel: 'CRITICAL' },
  monitoringRequireToken: false,
})
await node.start()
const { stdout } = process
const last = openSync(devNull, 'r')
try {
  for (;;) openSync(devNull, 'r')
} catch {
  closeSync(last)
}
stdout.write(`${node.monitoringUrl}\n`)

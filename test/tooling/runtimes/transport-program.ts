/** Prints how a listener treats a client that keeps it busy, and one that does not read. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { type Connection, createSocketNetwork } from '../../../src/core/transport/index.ts'
import { library } from '../../../src/core/transport/websocket/library.ts'

const REQUESTS = 5_000
const network = createSocketNetwork({ env: createRealEnv({ log: silentLog }) })

async function clientOf(handle: (connection: Connection) => void) {
  const limits = { sendBufferBytesMax: 400_000 }
  const { url } = await network.listen(
    { protocol: 'ws', host: '127.0.0.1', port: 0, limits },
    (one) => one.attach({ message: () => handle(one), malformed() {}, close() {} }),
  )
  const client = new library.WebSocket(url)
  await once(client, 'open')
  return client
}

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await sleep(10)
}

let [handled, answers] = [0, 0]
const deaf = await clientOf((connection) => {
  handled++
  connection.send('x'.repeat(10_000))
})
deaf.on('message', () => answers++).pause()
for (let i = 0; i < REQUESTS; i++) deaf.send('ask')
await until(() => network.snapshot().backpressurePauses > 0)
// A listener that has not really paused would go on meanwhile.
await sleep(500)
const handledUnread = handled
deaf.resume()
await until(() => answers === REQUESTS || deaf.readyState !== deaf.OPEN)

handled = 0
const other = await clientOf(() => {
  console.log(JSON.stringify({ answers, handledBeforeOther: handled, handledUnread }))
  process.exit()
})
const busy = await clientOf(() => {
  if (++handled === 1) other.send('other')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
})
for (let i = 0; i < 100; i++) busy.send('work')

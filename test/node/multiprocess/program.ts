/**
 * An application for `mpreg run` that is unaware of running in several processes. Files in its
 * folder control it:
 *
 * - `settings.json` holds its settings.
 * - `ran` receives one line for each call of `work`.
 * - `early-queue` names a queue to create before the node starts.
 * - `broken` makes it fail before starting its node, fail afterwards, or keep running
 *   without a node.
 */
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Call } from '../../../src/core/rpc/index.ts'
import { createNode } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'

const [, , folder = ''] = process.argv
const read = (name: string): string =>
  existsSync(join(folder, name)) ? readFileSync(join(folder, name), 'utf8') : ''

/** Blocks the thread without using processor time that other tests need. */
function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

if (read('broken') === 'early') throw new Error('the program is broken')
const node = await createNode({
  logLevel: 'WARNING',
  anonymousAccess: 'web',
  ...JSON.parse(read('settings.json')),
})
node.register('pid', () => process.pid)
node.register('work', (id: number, victim?: number) => {
  appendFileSync(join(folder, 'ran'), `${id} ${process.pid}\n`)
  if (victim === process.pid) process.kill(process.pid, 'SIGKILL')
  block(1)
  return { id, pid: process.pid }
})
node.register(
  'whoami',
  ({ caller }: Call) => {
    block(1)
    return { name: caller.credential, pid: process.pid }
  },
  { withCall: true },
)
node.register('stopAndOutlastConsumer', () => {
  const consumer = node.consume('jobs', () => {})
  process.kill(process.pid, 'SIGTERM')
  return (consumer as typeof consumer & { stopped: Promise<void> }).stopped
})
node.register('stopMachineAndAwaitJob', async () => {
  node.consume('jobs', ({ payload }) => payload)
  process.kill(process.ppid, 'SIGTERM')
  // The web server ends keep-alive when the drain begins, and closes idle connections.
  const url = `http://127.0.0.1:${(web.address() as { port: number }).port}`
  const isKept = ({ headers }: Response) => headers.get('connection') !== 'close'
  while (await fetch(url).then(isKept, () => false)) await sleep(10)
  return (await node.submit('jobs', 'done')).result()
})
node.register('stopMachineFromStuckHandler', async () => {
  await node.submit('jobs', null)
  node.consume('jobs', () => new Promise(() => process.kill(process.ppid, 'SIGTERM')))
})
if (read('early-queue') !== '') await addQueue(node, read('early-queue'))
await node.start().catch((error) => {
  if (read('broken') !== 'stubborn') throw error
  return new Promise(() => setInterval(() => {}, 1_000))
})
if (read('broken') === 'late') throw new Error('the database is away')
if (node.queues !== undefined) {
  await addQueue(node, 'jobs')
  if (read('cron') !== '') {
    await node.call('queue_schedule', 'jobs', 'tick', read('cron'))
    node.consume('jobs', ({ headers }) => console.log(`due ${headers.due_at}`))
  }
}

const web = createServer((_request, response) => {
  node.call('pid').then(
    (pid) => response.end(`${pid}`),
    () => response.writeHead(500).end(),
  )
})
node.attach(web, node.settings.monitoringToken === null ? {} : { dashboard: '/admin' })
node.register('closeWeb', () => void web.close())
web.listen(0, '127.0.0.1', () => {
  const { port } = web.address() as { port: number }
  console.log(`web ${port} ${process.pid}`)
})
node.stopOnSignals({ cleanup: [() => console.log(`cleaned up ${process.pid}`)] })

/** A process with a node of `mpreg/next`. Its argument says what it does with it. */
import { createNextNode, type NextNode } from '../../../src/next.ts'

const [, , mode, dataDir] = process.argv
if (mode === 'in an old Next.js') process.title = 'next-server (v14.2.35)'
// Like signal-exit, this listener ends the process only if it is the only one.
if (mode === 'beside a passive listener')
  process.on('SIGTERM', () => process.listenerCount('SIGTERM') === 1 && process.exit(0))

const mpreg: NextNode = createNextNode({
  databaseUrl: process.env.DATABASE_URL,
  settings: {
    host: '127.0.0.1',
    ...(dataDir && { persistenceConfig: { mode: 'sqlite', dataDir } }),
  },
  separateWorkers: mode === 'separate' || mode === 'worker',
  ...(mode === 'serverless' && { serverless: { after() {}, secret: '', forMs: 5_000 } }),
  authenticate: () => undefined,
  async setup(node, { isWorker }) {
    node.workflow('where', () => (isWorker ? 'worker' : 'server'))
    if (mode === 'serverless') node.untyped.publish('news', 1)
    if (mode === 'nested') await mpreg.node()
    if (mode === 'failing') {
      node.register('left', () => 'behind')
      setTimeout(() => console.log(`registered: ${node.unregister('left')}`), 100)
      throw new Error('no mail server')
    }
    if (mode !== 'hanging') return
    console.log('in setup')
    await new Promise(() => {})
  },
})

if (mode === 'hanging' || mode === 'failing') mpreg.start()
else {
  const node = await (mode === 'worker' ? mpreg.runWorker() : mpreg.node())
  const run = await node.workflows.start('where', null)
  console.log('stored')
  console.log(await run.result())
}
if (mode === 'beside a passive listener') setInterval(() => {}, 1000)

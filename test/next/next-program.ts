/** A process with a node of `mpreg/next`. Its argument says what it does with it. */
import { createNextNode } from '../../src/next.ts'

const mpreg = createNextNode({
  databaseUrl: process.env.DATABASE_URL,
  settings: { host: '127.0.0.1' },
  authenticate: () => undefined,
  setup: (node, { isWorker }) => node.workflow('where', () => (isWorker ? 'worker' : 'server')),
})

const node = await (process.argv[2] === 'worker' ? mpreg.runWorker() : mpreg.node())
console.log(await (await node.workflows.start('where', null)).result())

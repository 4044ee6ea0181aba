/** An MPREG replica that writes or reads output, or a client that reads it. */
import { connect } from '../../src/index.ts'
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'
import { streamLoad, type Writing, writeChunks } from '../stream-load.ts'

const { databaseUrl, url, writes } = roleInput<{
  databaseUrl?: string
  url?: string
  writes?: boolean
}>()
const node =
  url === undefined
    ? await createBenchNode({ databaseUrl, authTokens: { bench: 'bench' } })
    : undefined
await node?.start()
const { workflows } = node ?? (await connect({ url: url as string, authToken: 'bench' }))
if (writes)
  await node?.workflow(
    'stream',
    (run, writing: Writing) =>
      run.step('write', ({ output }) => writeChunks(writing, output.write)),
    { concurrency: 1_000 },
  ).ready

const operations = {
  ...streamLoad({
    start: (id, writing) => workflows.start('stream', writing, { id }),
    result: (id) => workflows.get('stream', id).result(),
    async read(id, take) {
      for await (const event of workflows.get('stream', id).output())
        if (event.type === 'chunk') await take(event.value as string)
    },
  }),
  url: () => node?.url,
}
export type StreamNode = typeof operations
serveRole(operations)

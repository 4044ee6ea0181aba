/** Writes or reads streams with DBOS. A step writes them, which is cheaper than a workflow. */
import { DBOS } from '@dbos-inc/dbos-sdk'
import { launchDbos } from '../dbos.ts'
import { roleInput, serveRole } from '../role.ts'
import { streamLoad, type Writing, writeChunks } from '../stream-load.ts'

const stream = DBOS.registerWorkflow(
  async (writing: Writing) => {
    const write = () => writeChunks(writing, (chunk) => DBOS.writeStream('out', chunk))
    const count = await DBOS.runStep(write, { name: 'write' })
    await DBOS.closeStream('out')
    return count
  },
  { name: 'stream' },
)
await launchDbos(roleInput<{ databaseUrl: string }>().databaseUrl)
serveRole(
  streamLoad({
    start: (id, writing) => DBOS.startWorkflow(stream, { workflowID: id })(writing),
    result: (id) => DBOS.getResult(id),
    async read(id, take) {
      for await (const chunk of DBOS.readStream<string>(id, 'out')) await take(chunk)
    },
  }),
)

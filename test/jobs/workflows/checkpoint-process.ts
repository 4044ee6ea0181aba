/** A worker that counts to ten in one step. With `die`, it kills itself in the middle. */
import { connect } from '../../../src/index.ts'

const [url = '', mode] = process.argv.slice(2)
const client = await connect(url)
client.workflow('count', (run) =>
  run.step(
    'count',
    async ({ checkpoint, saveCheckpoint }) => {
      for (let done = checkpoint; done < 10; done++) {
        if (mode === 'die' && done === 6) process.kill(process.pid, 'SIGKILL')
        await saveCheckpoint(done + 1)
      }
      return checkpoint
    },
    { checkpoint: 0 },
  ),
)

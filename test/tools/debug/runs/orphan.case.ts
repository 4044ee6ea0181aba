import { spawn } from 'node:child_process'
import { it } from 'vitest'

const LISTENS = "require('net').createServer().listen(0, '127.0.0.1', () => console.log('listens'))"

it('leaves a process behind that listens', async () => {
  const child = spawn(process.execPath, ['-e', LISTENS], {
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  })
  await new Promise((resolve) => child.stdout.once('data', resolve))
  child.stdout.destroy()
  child.unref()
})

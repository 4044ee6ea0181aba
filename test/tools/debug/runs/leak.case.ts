import { createServer } from 'node:net'
import { it } from 'vitest'

it('leaves a port open', async () => {
  await new Promise<void>((resolve) => createServer().listen(0, '127.0.0.1', resolve))
})

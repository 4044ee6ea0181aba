import { expect, it } from 'vitest'
import { resolveDns } from './client.ts'

it('a query that cannot be encoded rejects instead of crashing the process', async () => {
  for (const useTcp of [false, true]) {
    const answer = resolveDns(undefined as never, 'A', { host: '127.0.0.1', port: 9, useTcp })
    await expect(answer).rejects.toThrow(TypeError)
  }
})

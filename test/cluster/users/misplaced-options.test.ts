import { expect, it } from 'vitest'
import { createNode } from '../../../src/index.ts'

const authenticate = () => undefined

it.each([
  [{}, { authenticate }],
  [{}, { user: { authenticate } }],
  [{}, { jwt: { secret: 'x' } }],
  [{ users: { authenticate } }, {}],
])('refuses a login in the wrong place, rather than admit everyone: %j, %j', async (...given) => {
  await expect(createNode(...(given as [never, never]))).rejects.toThrow(
    'write createNode(settings, { users: { authenticate } })',
  )
})

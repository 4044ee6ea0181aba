import { expect, it } from 'vitest'
import { createAccess } from '../../../src/transport.ts'

it('an application may destructure the methods of the access checker', () => {
  const { check, close, snapshot } = createAccess({ tokens: { alice: 'right' } })
  const headers = { authorization: 'Bearer right' }
  expect(check({ remoteAddress: '127.0.0.1', headers, path: '/' })).toMatchObject({ name: 'alice' })
  expect(snapshot().admitted).toBe(1)
  close()
})

import { devNull } from 'node:os'
import { expect, it } from 'vitest'
import { ProcessGroup } from './process-group.ts'

it('a command that cannot be started has no processes', async () => {
  const group = new ProcessGroup(['/no/such/program'], devNull)
  expect(await group.ended).toBeNull()
  expect(group.members()).toEqual([])
})

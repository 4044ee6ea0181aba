import { expect, it } from 'vitest'
import { UnsavedChanges } from './unsaved-changes.ts'

it('repeats no batch after a later one has been stored, even if its own answer is late', () => {
  const unsaved = new UnsavedChanges()
  const batches = [1, 2, 3].map((id) => {
    unsaved.add(['remove', id])
    return unsaved.nextBatch()
  })
  unsaved.saved(batches[1] ?? [])
  expect([unsaved.size, unsaved.wholeBatch()]).toEqual([1, [['remove', 3]]])
})

import { expect, it } from 'vitest'
import { compareHistories, type StorageUse } from './storage-history.ts'

const open = (number: number, openedMs: number): StorageUse => ({ number, openedMs })
const closed = (number: number, ms: number): StorageUse => ({ ...open(number, ms), closedMs: ms })
const killed = (number: number, ms: number, seenMs: number) => ({ ...open(number, ms), seenMs })

it.each([
  ['has run since the snapshot, whatever the clocks say', [open(1, 5)], [open(1, 5), open(2, 1)]],
  ['was opened first', [closed(1, 1), open(2, 2)], [closed(1, 1), open(2, 3), open(3, 4)]],
  ['has restarted last', [closed(1, 1), open(2, 2), open(3, 9)], [closed(1, 1), open(2, 3)]],
  ['was stopped after the snapshot', [closed(1, 1), open(2, 9)], [open(1, 1), open(2, 3)]],
  ['was restored from a backup long ago', [open(1, 1), open(2, 3)], [closed(1, 1), open(2, 1e6)]],
  ['has forgotten the time of the snapshot', [open(40, 9)], [open(1, 1), open(2, 3)]],
  [
    'was killed after a trial of the snapshot',
    [killed(1, 1, 2e5), open(2, 3e5)],
    [open(1, 1), open(2, 9), open(3, 3e5)],
  ],
  [
    'was killed while the clone ran in isolation',
    [killed(1, 1, 9e6), open(2, 9.1e6)],
    [open(1, 1), open(2, 1e6)],
  ],
  [
    'was upgraded after a trial of the snapshot',
    [open(1, 1e6)],
    [killed(1, 1, 9e5), open(2, 1.2e6)],
  ],
  [
    'has replaced a disk that had served for longer',
    [open(1, 1), open(2, 9e6)],
    [killed(1, 1, 8e6), open(2, 1e7)],
  ],
])('recognises an original that %s', (_, original, clone) => {
  expect(compareHistories(original, clone)).toBeLessThan(0)
  expect(compareHistories(clone, original)).toBeGreaterThan(0)
})

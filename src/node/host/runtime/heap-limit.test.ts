import { expect, it } from 'vitest'
import { oldGenerationLimit } from './heap-limit.ts'

const MB = 2 ** 20

it.each([
  ['a container of 512 MB', 259, 512, '', 256],
  ['a container of 1 GB', 560, 1_024, '', 512],
  ['a large machine', 4_288, 24_000, '', 4_096],
  ['smaller semi-spaces', 4_192, 24_000, '', 4_096],
  ['a percentage', 2_506, 24_101, '--max-old-space-size-percentage=10', 2_410],
  ['a small limit by flag', 176, 24_000, '--max-old-space-size=128', 128],
  ['two flags', 304, 24_000, '--max-old-space-size=99 --max_old_space_size=256', 256],
  ['large semi-spaces', 4_864, 24_000, '--max-semi-space-size=256', 4_096],
  ['a limit of unknown origin', 100, 24_000, '', 90],
])('finds the limit for long-lived objects with %s', (_, reported, memory, flags, limit) => {
  const sizing = { reportedBytes: reported * MB, memoryBytes: memory * MB, flags }
  expect(oldGenerationLimit(sizing)).toBe(limit * MB)
})

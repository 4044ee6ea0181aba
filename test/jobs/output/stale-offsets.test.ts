import { expect, it } from 'vitest'
import { OutputMarks } from '../../../src/jobs/server/output/output-marks.ts'

function begun(key: number): OutputMarks {
  const marks = new OutputMarks()
  marks.add(JSON.stringify({ end: 0, bytes: 0, key: `${key}`, begin: {} }))
  return marks
}

it('recognises the checked offsets of 20,000 earlier jobs, where some plain ones pass', () => {
  const job = begun(-1)
  const earlier = Array.from({ length: 20_000 }, (_, key) => begun(key))
  const passes = (offset: number) => job.fits(job.unchecked(offset))
  expect(earlier.filter((one) => passes(one.lastStart + 1)).length).toBeGreaterThan(0)
  expect(earlier.filter((one) => passes(one.checked(one.lastStart + 1)))).toEqual([])
})

it('keeps the checked offsets of the largest output safe, rising and reversible', () => {
  const marks = begun(0)
  const offsets = [0]
  for (const chunks of [4_999_999, 0, 1, 400_000]) {
    offsets.push(...new Set([marks.lastStart, marks.lastStart + chunks]))
    marks.add(JSON.stringify({ end: offsets.at(-1), bytes: 0 }))
  }
  const checked = offsets.map((offset) => marks.checked(offset))
  expect([...new Set(checked)].filter(Number.isSafeInteger).sort((a, b) => a - b)).toEqual(checked)
  expect(checked.map((offset) => marks.unchecked(offset))).toEqual(offsets)
})
